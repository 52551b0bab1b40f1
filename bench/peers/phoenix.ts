import { elixirCluster, PHOENIX } from './elixir-cluster.ts'
import type { System } from './system.ts'

/** Phoenix.Tracker with default options, in Erlang nodes that are connected as usual. */
export const phoenix: System = {
  ...PHOENIX,
  open: () => elixirCluster(new URL('./phoenix-member.exs', import.meta.url)),
}
