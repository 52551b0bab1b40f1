import type { Random } from '../../base/time/clock.ts'
import { exceedsFullMesh } from '../../core/scale.ts'
import type { Target } from './target.ts'

/**
 * Chooses the peers to keep a connection to: all of a small cluster, and `largeDegree` random ones of a large one. Failing
 * peers do not make a cluster large, and get the places that are left. They have at least one, to find out when they are back.
 *
 * @param kept - those that were chosen before, and should stay
 */
export function choosePeers(
  peers: readonly Target[],
  kept: readonly Target[],
  isFailing: (peer: Target) => boolean,
  { fullMeshNodes, largeDegree, random }: { fullMeshNodes: number; largeDegree: number; random: Random },
): Set<Target> {
  const sound = peers.filter((peer) => !isFailing(peer))
  // This node itself counts as one node of the cluster.
  const places = exceedsFullMesh(sound.length, fullMeshNodes) ? largeDegree : fullMeshNodes - 1
  if (peers.length <= places) return new Set(peers)
  const chosen = new Set<Target>()
  const fill = (size: number, ...groups: Target[][]): void => {
    for (const group of groups)
      while (chosen.size < size && group.length > 0)
        for (const peer of group.splice(Math.floor(random.next() * group.length), 1)) chosen.add(peer)
  }
  fill(
    places,
    kept.filter((peer) => !isFailing(peer)),
    sound,
  )
  fill(Math.max(places, chosen.size + 1), kept.filter(isFailing), peers.filter(isFailing))
  return chosen
}
