export function list(folder: string, path: string): Promise<unknown[]>
