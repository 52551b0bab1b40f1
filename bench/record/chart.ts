import { SYSTEMS, type Headline } from './headlines.ts'

const COLUMNS = 2
const PANEL = { width: 400, height: 128 }
const BAR = { left: 125, longest: 195, step: 22 }
const SECONDS: Readonly<Record<string, number>> = { ns: 1e-9, µs: 1e-6, ms: 1e-3, s: 1 }

const secondsOf = (time: string): number => parseFloat(time) * (SECONDS[time.split(' ')[1] ?? ''] ?? NaN)

/** An SVG with one panel of bars for each headline. Each panel has its own linear scale. */
export function chartOf(headlines: readonly Headline[]): string {
  const rows = Math.ceil(headlines.length / COLUMNS)
  const [width, height] = [COLUMNS * PANEL.width, rows * PANEL.height + 12]
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="13" fill="#1f2328">`,
    '<rect width="100%" height="100%" rx="8" fill="#fff"/>',
    ...headlines.flatMap((headline, at) => [
      `<g transform="translate(${Math.floor(at / rows) * PANEL.width} ${(at % rows) * PANEL.height})">`,
      ...panelOf(headline),
      '</g>',
    ]),
    '</svg>\n',
  ].join('\n')
}

function panelOf({ what, times }: Headline): string[] {
  const bars = SYSTEMS.flatMap((system, at) => {
    const time = times[at]
    return time === undefined ? [] : [{ system, time, seconds: secondsOf(time) }]
  })
  const longest = Math.max(...bars.map(({ seconds }) => seconds))
  return [
    `<text x="16" y="28" font-weight="bold">${what}</text>`,
    ...bars.flatMap(({ system, time, seconds }, at) => {
      const y = 52 + at * BAR.step
      const length = Math.max(1, Math.round((BAR.longest * seconds) / longest))
      return [
        `<text x="16" y="${y}">${system}</text>`,
        `<rect x="${BAR.left}" y="${y - 12}" width="${length}" height="15" fill="${system === 'rollcall' ? '#0969da' : '#afb8c1'}"/>`,
        `<text x="${BAR.left + length + 6}" y="${y}">${time}</text>`,
      ]
    }),
  ]
}
