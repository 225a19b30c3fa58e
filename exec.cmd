@rem "npm start" begins with exec, so that no shell stands between npm and the server's signals.
@rem cmd.exe has no such command and finds this file instead.
@%*
