import { readdir, readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { PAGE_FILES } from '../../src/http/page/built-page.mjs'

test('the embedded files are identical to the source files', async () => {
  expect(PAGE_FILES['/'].body).toBe(await readFile('src/page/index.html', 'utf8'))
  expect(PAGE_FILES['/page.css'].body).toBe(await readFile('src/page/page.css', 'utf8'))
})

test('the page loads nothing from other servers and has no inline scripts or styles', () => {
  const { '/': html, '/page.css': css } = PAGE_FILES
  const addresses = [...html.body.matchAll(/\s(?:href|src|action)="([^"]*)"/g)].map(([, url]) => url)
  expect(addresses.filter((url) => !url!.startsWith('#') && !url!.startsWith('data:image/'))).toEqual([
    'page.css',
    'page.js',
  ])
  expect(html.body).not.toMatch(/<style|\sstyle=|\son\w+=|<script(?![^>]*\ssrc=)/)
  expect(css.body).not.toMatch(/@import|url\(/)
})

test('the code of the page never turns text into HTML or into code', async () => {
  const folder = 'src/page'
  const files = (await readdir(folder, { recursive: true })).filter((file) => /\.tsx?$/.test(file))
  expect(files).toContain('main.tsx')
  for (const file of files) {
    expect(await readFile(`${folder}/${file}`, 'utf8'), file).not.toMatch(
      /innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\b|\bFunction\(/i,
    )
  }
})

test('the script has the licences of the packages in it', () => {
  expect(PAGE_FILES['/page.js'].body).toMatch(
    /^\/\*! This file contains preact\.\s+The MIT License[^*]+contains eventsource-parser\.\s+MIT License/,
  )
})
