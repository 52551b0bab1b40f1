/** The path of the program's main script. pm2 runs it inside a script of its own. Empty if there is none. */
export const mainScript = (): string => process.env['pm_exec_path'] ?? process.argv[1] ?? ''
