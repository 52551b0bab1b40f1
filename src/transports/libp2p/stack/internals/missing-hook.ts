/** Says that a protection of the default node is off, because another version of a package lacks what it hooks into. */
export function warnOfMissingHook(hook: string, consequence: string): void {
  process.emitWarning(`The installed libp2p lacks ${hook}, so ${consequence}.`, {
    type: 'RollcallWarning',
    code: 'ROLLCALL_STACK_MISMATCH',
    detail: 'Install the versions in the package.json of rollcall, without overrides or patches.',
  })
}
