import { useState } from "preact/hooks";
import { ask, Refused } from "./api";
import { Notice } from "./parts";

export function Login({ done }: { done: () => void }) {
  const [error, fail] = useState<Refused>();
  const submit = async (e: SubmitEvent) => {
    e.preventDefault();
    const token = new FormData(e.target as HTMLFormElement).get("token");
    try {
      await ask("POST", "/v1/login", { body: { token: String(token).trim() } });
      done();
    } catch (err) {
      fail(err as Refused);
    }
  };
  return (
    <main class="login">
      <h1>Weir</h1>
      <p>
        This cluster requires authentication. Enter a token, or run <code>weir ui</code>, which opens the web UI already logged in.
      </p>
      {error && <Notice error={error} />}
      <form onSubmit={submit}>
        <label>
          Token <input name="token" type="password" autocomplete="current-password" required />
        </label>
        <button class="main">Log in</button>
      </form>
    </main>
  );
}
