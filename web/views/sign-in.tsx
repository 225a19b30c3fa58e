/** Asks for a token. The address is unchanged, so the requested view opens after sign-in. */
import { useLayoutEffect, useRef } from "preact/hooks";
import { hasCode, storeToken } from "../http.ts";
import { Notice, Title } from "../parts/layout.tsx";

export function SignIn({ error, signIn }: { error: unknown; signIn: (token: string) => void }) {
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    storeToken(undefined);
    field.current?.focus();
  }, []);
  const submit = (event: Event): void => {
    event.preventDefault();
    signIn(field.current?.value.trim() ?? "");
  };
  return (
    <form class="card sign-in" onSubmit={submit}>
      <Title>Sign in</Title>
      {hasCode(error, "WRONGPASS") && <Notice>The node does not know this token.</Notice>}
      {hasCode(error, "NOPERM") && <Notice>This token needs the role read, write or admin.</Notice>}
      <input type="text" autocomplete="username" value="truba" hidden />
      <label for="token">Token</label>
      <div class="row">
        <input ref={field} id="token" type="password" autocomplete="current-password" required />
        <button type="submit">Sign in</button>
      </div>
      <p class="quiet">
        This node needs a token from its configuration; <code>truba token</code> creates one. The
        token stays in this tab, and is forgotten when you close it.
      </p>
    </form>
  );
}
