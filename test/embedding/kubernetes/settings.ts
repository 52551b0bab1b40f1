export const NODE_ADDRESS = '10.1.0.1'
export const POD_RANGE = '10.2.0.0/16'
/** Where Debian's package containernetworking-plugins has its programs. */
export const NETWORK_PLUGINS = '/usr/lib/cni'
/** The image of the process that holds the namespaces of a pod. */
export const SANDBOX_IMAGE = 'localhost/sandbox:1'

const KUBECONFIG = {
  apiVersion: 'v1',
  kind: 'Config',
  clusters: [
    {
      name: 'test',
      cluster: { server: 'https://127.0.0.1:6443', 'certificate-authority': 'certs/apiserver.crt' },
    },
  ],
  users: [{ name: 'test', user: { token: 'test' } }],
  contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
  'current-context': 'test',
}

/** Each pod has a link of its own to the node. So a firewall on the node sees the packets between pods. */
const NETWORK = {
  cniVersion: '1.0.0',
  name: 'test',
  plugins: [{ type: 'ptp', ipam: { type: 'host-local', subnet: POD_RANGE, routes: [{ dst: '0.0.0.0/0' }] } }],
}

const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  clusterDomain: 'cluster.local',
  clusterDNS: [NODE_ADDRESS],
  resolvConf: '',
  // Only the test can reach it.
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
  // It neither manages this machine, nor cares how full it is.
  cgroupsPerQOS: false,
  enforceNodeAllocatable: [],
  evictionHard: { 'nodefs.available': '0%' },
  imageGCHighThresholdPercent: 100,
  failSwapOn: false,
  makeIPTablesUtilChains: false,
  volumePluginDir: '/run/volume-plugins',
  // In a container, it may not be allowed to raise its own limits.
  oomScoreAdj: 0,
  maxOpenFiles: 4_096,
}

/** The files that `node.sh` needs in this folder. */
export const settingsFor = (folder: string) => ({
  tokens: 'test,test,1,system:masters',
  kubeconfig: JSON.stringify(KUBECONFIG),
  'kubelet.json': JSON.stringify({ ...KUBELET, podLogsDir: `${folder}/logs` }),
  'network/test.conflist': JSON.stringify(NETWORK),
  Corefile: `cluster.local {\n kubernetes {\n kubeconfig ${folder}/kubeconfig\n }\n}\n`,
  'containerd.toml': `
    version = 2
    root = "${folder}/containerd"
    # It would write to /opt.
    disabled_plugins = ["io.containerd.internal.v1.opt"]
    [plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "${SANDBOX_IMAGE}"
    disable_apparmor = true
    restrict_oom_score_adj = true
    [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "${NETWORK_PLUGINS}"
    conf_dir = "${folder}/network"`,
})
