// Formatting of numbers. The API has times in microseconds and shares from 0 to 1.

const short = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
export const exact = new Intl.NumberFormat("en");

export const count = (n: number) => (n < 10_000 ? exact.format(Math.round(n)) : short.format(n));
export const counted = (n: number, noun: string) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;
export const rate = (n: number) => (n > 0 && n < 10 ? n.toFixed(1) : count(n)) + "/s";
export const share = (x: number) => `${Math.round(x * 100)} %`;

export function bytes(n: number): string {
  const units = ["B", "KB", "MB", "GB", "TB"];
  let at = 0;
  for (; n >= 1000 && at < units.length - 1; at++) n /= 1000;
  return `${at && n < 100 ? n.toFixed(1) : Math.round(n)} ${units[at]}`;
}

/** backlog formats the backlog of a source or a job; it is empty if the backlog is not measured. */
export function backlog({ backlog_records: n, backlog_bytes: size }: { backlog_records?: number; backlog_bytes?: number }): string {
  return [n !== undefined && `${count(n)} ${n === 1 ? "record" : "records"}`, size !== undefined && bytes(size)].filter(Boolean).join(", ");
}

/** span formats a duration in microseconds. */
export function span(us: number): string {
  const s = Math.abs(us) / 1e6;
  const sign = us < 0 ? "−" : "";
  if (!s) return "0 s";
  if (s < 0.001) return sign + `${Math.round(s * 1e6)} µs`;
  if (s < 1) return sign + `${Math.round(s * 1000)} ms`;
  if (s < 10) return sign + `${s.toFixed(1)} s`;
  if (s < 120) return sign + `${Math.round(s)} s`;
  if (s < 2 * 3600) return sign + `${Math.floor(s / 60)} min`;
  if (s < 48 * 3600) return sign + `${Math.floor(s / 3600)} h ${Math.floor((s % 3600) / 60)} min`;
  return sign + `${Math.floor(s / 86400)} days`;
}

export const ago = (us: number, now: number) => (now * 1000 - us < 1e6 ? "just now" : `${span(now * 1000 - us)} ago`);

const clock = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "medium" });
export const date = (us: number) => (Math.abs(us) <= 8.64e18 ? clock.format(us / 1000) : "out of range");

const endOfTime = 9e18;

/** mark formats a watermark relative to the wall clock. */
export function mark(us: number | undefined, now: number): string {
  if (us === undefined) return "no watermark";
  if (us > endOfTime) return "end of input";
  if (us < -endOfTime) return "no watermark";
  return us > 0 && Math.abs(now * 1000 - us) < 30 * 86400e6 ? `${span(now * 1000 - us)} behind` : date(us);
}

/** cause removes the task and operator IDs from a failure message. The job's events keep them. */
export const cause = (text: string) => text.replace(/^task \S+: /, "").replace(/^(operator "[^"]*") \([^)]*\)/, "$1");
