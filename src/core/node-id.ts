/** The ids of libp2p for Ed25519, secp256k1 and RSA keys, in Base58. */
const LIBP2P_ID = /^(?:12D3KooW|16Uiu2HA|Qm)[1-9A-HJ-NP-Za-km-z]{44,45}$/

export const isLibp2pId = (text: string): boolean => LIBP2P_ID.test(text)

/** The warning for an item of an option that is not the id of a libp2p node. */
export function noIdWarning(option: string, item: string): string {
  const fault = item.split(/[\s,;]+/).filter(isLibp2pId).length > 1 ? 'has several ids' : 'is no node id'
  return `${JSON.stringify(item)} in the option ${option} ${fault}, so it matches no node. Each item must be one id such as 12D3KooW…: see registry.tracker.id of that node, or rollcall nodes`
}
