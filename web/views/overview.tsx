/** The overview. */
import { Title } from "../parts/layout.tsx";

export function Overview() {
  return <Title>Overview</Title>;
}
