import { defineConfig } from 'vitest/config'

/**
 * Their compilers need whole cores. Beside the containers of other tests, a development server can block its event loop for
 * so long that its node goes down.
 */
const COMPILING = ['test/embedding/{next,frameworks}.test.ts']

/**
 * The pods of Kubernetes get the CPU before all other processes. Beside them, these tests would wait seconds for it. Their calls
 * would time out, or reach a draining server after it has closed.
 */
const HEAVY = ['test/embedding/{compose,systemd,supervisors,runtimes,manifests,commonjs}.test.ts']

/**
 * These tests need root and the built package, and download their tools. So `npm test` leaves them out.
 *
 * They also need the Debian packages `openssl`, `procps` and `systemd`, and `docker-compose`, `kubernetes-server`,
 * `kubernetes-client` and `etcd` from conda-forge.
 *
 * Only the test with real pods may be skipped, and it then says why. `npm run test:embedding -- kubernetes` runs it alone.
 * It starts a Kubernetes of one node in its own namespaces. It needs the Debian packages `containerd`, `runc` and
 * `containernetworking-plugins`, `kubernetes-node` and `coredns` from conda-forge, and a kernel with cgroup v1. So it runs
 * only where `/sys/fs/cgroup/cpu/cpu.shares` exists, such as on a Debian 12 that was booted with
 * `systemd.unified_cgroup_hierarchy=0`. There, a missing program makes `.ci/run` fail. The runners of GitHub have only
 * cgroup v2, and skip it. The check of the manifests needs no kubelet, and always runs.
 */
export default defineConfig({
  test: {
    globalSetup: ['test/embedding/tools.setup.ts'],
    setupFiles: ['test/install/folders.setup.ts'],
    testTimeout: 600_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 90_000, interval: 100 } },
    projects: [
      {
        extends: true,
        // The test with real pods mostly waits. It has the largest file, so it starts first, and the light ones run beside it.
        test: {
          name: 'running',
          include: ['test/embedding/*.test.ts'],
          exclude: [...HEAVY, ...COMPILING],
          maxWorkers: 2,
          sequence: { groupOrder: 0 },
        },
      },
      { extends: true, test: { name: 'heavy', include: HEAVY, maxWorkers: 3, sequence: { groupOrder: 1 } } },
      {
        extends: true,
        test: { name: 'compiling', include: COMPILING, maxWorkers: 2, sequence: { groupOrder: 2 } },
      },
    ],
  },
})
