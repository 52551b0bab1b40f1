import { Controller, Module, Post } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import type { NestExpressApplication } from '@nestjs/platform-express'
import { serve, startRegistry } from 'rollcall/service'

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
  // In place of app.enableShutdownHooks(). app.close() runs the same hooks.
  const registry = await startRegistry({ after: () => app.close() })
  await serve(registry, { name: 'Billing', version: '1.0.0' }, app.getHttpServer())
}
void bootstrap()
