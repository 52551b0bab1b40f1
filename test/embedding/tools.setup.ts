import { projectWith, removeFolders } from '../install/project.ts'

const TOOLS = [
  'next@16.5.3 react@19.3.1 react-dom@19.3.1',
  'pm2@7.1.4 jest@30.5.2 msw@3.0.13 bun@1.5.0 deno@2.9.10',
  '@opentelemetry/api@1 @opentelemetry/auto-instrumentations-node@0.85.0',
  'ws@8 fastify@5 @fastify/websocket@11 hono@5 @hono/node-server@2 partysocket@1.3.0 phoenix@1.8.20',
  '@nestjs/common@12 @nestjs/core@12 @nestjs/platform-express@12 typescript@7 @types/node@26',
]

/** Installs the packed package and the tools, unless `ROLLCALL_TEST_TOOLS` names a folder that has them. */
export default async function setup() {
  process.env['ROLLCALL_TEST_TOOLS'] ??= await projectWith(TOOLS.join(' '))
  return removeFolders
}
