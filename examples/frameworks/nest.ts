import { Controller, Module, Post } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import type { NestExpressApplication } from '@nestjs/platform-express'
import { createRegistry, optionsFromEnv } from 'rollcall'

@Controller()
class BillingController {
  @Post('pay')
  pay(): string {
    return 'paid'
  }
}

@Module({ controllers: [BillingController] })
class AppModule {}

async function bootstrap(): Promise<void> {
  const app = await NestFactory.create<NestExpressApplication>(AppModule)
  await app.listen(process.env['PORT'] ?? 0)
  const registry = await createRegistry({ safeRollouts: true, ...optionsFromEnv() })
  registry.register({ name: 'Billing', version: '1.0.0' }, { server: app.getHttpServer() })

  // In place of app.enableShutdownHooks(). app.close() runs the same hooks.
  await registry.shutdown({ signals: ['SIGTERM', 'SIGINT'], after: () => app.close() })
}
void bootstrap()
