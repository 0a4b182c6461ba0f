import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Caller } from "./api";

export const Me = createContext<Caller | undefined>(undefined);

const roles = ["read", "data", "submit", "admin"];

/** useMay reports whether the current user has at least the given role. */
export function useMay(role: "data" | "submit" | "admin"): boolean {
  const me = useContext(Me);
  return !!me && roles.indexOf(me.role) >= roles.indexOf(role);
}
