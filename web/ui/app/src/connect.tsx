import type { ComponentChildren } from "preact";
import { useContext } from "preact/hooks";
import { Endpoints } from "./cluster";
import { Copy } from "./parts";

type Client = "kafka" | "postgres" | "registry" | "http";

/** reachable replaces a wildcard address by the host that the browser has used. */
const reachable = (address: string) => address.replace(/(?<=^|\/\/)(0\.0\.0\.0|\[::\])(?=:)/, location.hostname);

/** Addresses tells clients how to connect. */
export function Addresses({ of, database = "weir" }: { of: Client[]; database?: string }) {
  const e = useContext(Endpoints);
  const path = encodeURIComponent(database).replaceAll("'", "%27") + (e.tls ? "?sslmode=verify-full&sslrootcert=ca.pem" : "");
  const known: Record<Client, [title: string, text: string | undefined]> = {
    kafka: ["Kafka bootstrap server", e.kafka],
    postgres: ["PostgreSQL", e.postgres && `psql 'postgres://${e.postgres}/${path}'`],
    registry: ["Schema registry", e.kafka && `${e.http}/schema-registry`],
    http: ["HTTP API", e.http],
  };
  return (
    <>
      <dl class="addresses">
        {of.map((client) => known[client]).map(
          ([title, text]) =>
            text && (
              <div key={title}>
                <dt>{title}</dt>
                <dd>
                  <code>{reachable(text)}</code>
                  <Copy text={reachable(text)} what={title} />
                </dd>
              </div>
            ),
        )}
      </dl>
      {(e.tls || e.tokens) && <p class="reason">Clients need {[e.tls && "TLS", e.tokens && "a token"].filter(Boolean).join(" and ")}.</p>}
    </>
  );
}

/** Empty stands in for a list without items, and says how to add the first. */
export function Empty({ title, clients, database, children }: { title: string; clients?: Client[]; database?: string; children: ComponentChildren }) {
  return (
    <section class="card first-steps">
      <strong>{title}</strong>
      <p>{children}</p>
      {clients && <Addresses of={clients} database={database} />}
    </section>
  );
}
