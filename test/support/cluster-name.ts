/**
 * The name of the cluster for nodes on real sockets. Each test worker has its own.
 *
 * Nodes dial the ports of their dead peers, and the system may give such a port to a node of another test. With the same
 * name, the clusters of the two tests would merge.
 */
export const CLUSTER = `test-${process.pid}`
