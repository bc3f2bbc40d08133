/** Crashes, pauses, cut links and slow links, and the end of them all. */
import type { SimCluster } from './cluster.ts';
import { moveSome } from './moves.ts';

const kinds = [
  'move',
  'crash',
  'restart',
  'restart',
  'pause',
  'isolate',
  'cut',
  'cut',
  'slow',
  'heal',
  'heal',
] as const;
const pauseMsMax = 12_000;

export function injectFault(cluster: SimCluster): void {
  const { scene, network, processes, disks } = cluster;
  const names = [...disks.keys()];
  const running = [...processes.values()];
  const kind = running.length === 0 ? 'restart' : scene.pick(kinds);
  if (kind === 'restart' || kind === 'heal' || kind === 'slow') {
    scene.fault(kind);
    if (kind === 'restart') for (const name of names) cluster.start(name);
    else if (kind === 'heal') healNetwork(cluster);
    else network.delayOdds = 60;
    return;
  }
  if (kind === 'move') {
    moveSome(cluster);
    return;
  }
  // The controller is hit more often than the others.
  const member = scene.pick([...running, ...running.filter((one) => one.core.record.isLeading)]);
  const [{ name, clock }, other] = [member, scene.pick(running).name];
  scene.fault(`${kind} ${name}${kind === 'cut' ? ` to ${other}` : ''}`);
  if (kind === 'crash') cluster.crash(member);
  else if (kind === 'pause') {
    clock.stall();
    scene.clock.after(scene.random.below(pauseMsMax), () => clock.wake());
  } else
    for (const to of kind === 'cut' ? [other] : names) {
      if (to !== name) network.cuts.add(`${name} ${to}`);
      if (to !== name && kind === 'isolate') network.cuts.add(`${to} ${name}`);
    }
}

/** Removed machines are switched off for good, and all others run. */
export function endFaults(cluster: SimCluster): void {
  cluster.clocks.correct();
  healNetwork(cluster);
  for (const name of cluster.disks.keys()) {
    const member = cluster.processes.get(name);
    if (cluster.checks.isMember(name)) cluster.start(name);
    else {
      cluster.disks.delete(name);
      if (member !== undefined) cluster.crash(member);
    }
  }
}

function healNetwork({ network }: SimCluster): void {
  network.cuts.clear();
  network.isLossless = false;
  network.delayOdds = Number.POSITIVE_INFINITY;
}
