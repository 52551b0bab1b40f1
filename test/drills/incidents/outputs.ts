/** `rollcall services` lists all three instances as ready. */
export const ALL_READY = [1, 2, 3].map((number) => new RegExp(`1\\.0\\.0 +billing-${number} .* ready`))

/** `rollcall levers` lists nothing. */
export const NO_LEVER = /no levers/
