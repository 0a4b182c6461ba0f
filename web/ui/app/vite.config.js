import { defineConfig } from "vite";

// WEIR is the address of a server, for npm run dev.
const server = process.env.WEIR ?? "http://127.0.0.1:7470";

export default defineConfig({
  base: "/ui/",
  build: { outDir: "../dist", emptyOutDir: true, assetsInlineLimit: 0, modulePreload: { polyfill: false }, license: { fileName: "licences.txt" } },
  server: { proxy: { "/v1": server, "/schema-registry": server } },
});
