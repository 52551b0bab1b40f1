// ecosystem.config.cjs
module.exports = {
  apps: [
    {
      name: 'worker',
      script: 'worker.mjs',
      instances: 2,
      env: { PORT: 8080 },
      // `serve` tells pm2 when the worker is ready. After this time, pm2 goes on without that.
      wait_ready: true,
      listen_timeout: 60_000,
      // A stop takes up to 26.5 s plus `after`. pm2's default is 1.6 s.
      kill_timeout: 30_000,
      // Windows has no signal for this.
      shutdown_with_message: process.platform === 'win32',
      // A start that fails is repeated with growing pauses, for as long as it takes.
      exp_backoff_restart_delay: 500,
    },
  ],
}
