import type { Headline } from './headlines.ts'

const COLUMNS = 2
/** `frame`: the height of a panel without its bars. */
const PANEL = { width: 400, frame: 44 }
const BAR = { left: 140, longest: 185, step: 22 }
/** The values of one panel are all times, all shares, or all counts. */
const UNITS: Readonly<Record<string, number>> = { ns: 1e-9, µs: 1e-6, ms: 1e-3, s: 1, '%': 1, '': 1 }

const sizeOf = (value: string): number =>
  parseFloat(value.replaceAll(',', '')) * (UNITS[value.split(' ')[1] ?? ''] ?? NaN)

const heightOf = (headlines: readonly Headline[]): number =>
  headlines.reduce((sum, { figures }) => sum + PANEL.frame + figures.length * BAR.step, 0)

/** An SVG with one panel of bars for each headline. Each panel has its own linear scale. */
export function chartOf(headlines: readonly Headline[]): string {
  const rows = Math.ceil(headlines.length / COLUMNS)
  const columns = Array.from({ length: COLUMNS }, (_, at) => headlines.slice(at * rows, (at + 1) * rows))
  const [width, height] = [COLUMNS * PANEL.width, Math.max(...columns.map(heightOf)) + 12]
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="13" fill="#1f2328">`,
    '<rect width="100%" height="100%" rx="8" fill="#fff"/>',
    ...columns.flatMap((column, x) =>
      column.flatMap((headline, at) => [
        `<g transform="translate(${x * PANEL.width} ${heightOf(column.slice(0, at))})">`,
        ...panelOf(headline),
        '</g>',
      ]),
    ),
    '</svg>\n',
  ].join('\n')
}

function panelOf({ what, figures }: Headline): string[] {
  const longest = Math.max(...figures.map(({ value }) => sizeOf(value)))
  return [
    `<text x="16" y="28" font-weight="bold">${what}</text>`,
    ...figures.flatMap(({ system, value, setting }, at) => {
      const y = 52 + at * BAR.step
      const length = Math.max(1, Math.round((BAR.longest * sizeOf(value)) / longest))
      return [
        `<text x="16" y="${y}">${setting === undefined ? system : `… ${setting}`}</text>`,
        `<rect x="${BAR.left}" y="${y - 12}" width="${length}" height="15" fill="${system === 'rollcall' ? '#0969da' : '#afb8c1'}"/>`,
        `<text x="${BAR.left + length + 6}" y="${y}">${value}</text>`,
      ]
    }),
  ]
}
