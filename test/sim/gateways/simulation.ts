/** The gateway simulation: journals, write-through, relays, handovers and takeovers. */
import { driveUntilViolation } from '../simulation/drive.ts';
import type { SimulationReport } from '../simulation/simulation.ts';
import type { SimulationOptions } from '../simulation/simulation-options.ts';
import { Verdicts } from '../simulation/verdicts.ts';
import { Cloud } from './cloud.ts';
import { Faults } from './faults.ts';
import { Group } from './group.ts';
import { Hosts } from './hosts.ts';
import { Server } from './server.ts';

const dayMs = 86_400_000;
/** The clients are never idle, so another seed finds more than a longer run. */
const runMsMax = 600_000;
const recoveryMsMax = 600_000;

export async function simulateGateways(options: SimulationOptions): Promise<SimulationReport> {
  const cloud = new Cloud(options);
  const { time, network, violations } = cloud;
  const server = new Server(cloud);
  const group = new Group(cloud, { hasReaders: options.seed % 4 === 0 });
  const hosts = new Hosts(cloud);
  const faults = new Faults(cloud, server, options.without ?? []);
  const forMs = Math.min(options.days * dayMs, runMsMax);
  await driveUntilViolation(cloud, (drive) =>
    drive(run({ cloud, server, group, hosts, faults }, forMs)),
  );
  return {
    seed: options.seed,
    violations,
    days: time.monotonicMs() / dayMs,
    operations: [...server.guests, ...group.clients, hosts].reduce(
      (sum, { answers }) => sum + answers,
      0,
    ),
    messages: network.messages,
    faults: faults.count,
    reclaimedBlobs: 0,
    verdicts: new Verdicts(),
    trace: cloud.trace.digest('hex').slice(0, 16),
  };
}

interface Scene {
  readonly cloud: Cloud;
  readonly server: Server;
  readonly group: Group;
  readonly hosts: Hosts;
  readonly faults: Faults;
}

async function run({ cloud, server, group, hosts, faults }: Scene, forMs: number): Promise<void> {
  const { time, random } = cloud;
  for (const part of [...cloud.machines.values(), ...cloud.gateways]) await part.start();
  await server.create();
  await group.create();
  await hosts.create();
  const endMs = time.monotonicMs() + forMs;
  const repeat = async (pauseMs: number, work: () => Promise<unknown>) => {
    while (time.monotonicMs() < endMs) await time.sleep(random.unit() * pauseMs).then(work);
  };
  let awaited = 'operations to end';
  time.after(forMs + recoveryMsMax, () =>
    cloud.report(`after the last fault, waited in vain for ${awaited}`),
  );
  await Promise.all([
    faults.inject(forMs),
    repeat(20_000, () => group.checkSnapshot()),
    repeat(10_000, () => hosts.step()),
    // Polls like metering, which must never take a volume from its guest.
    repeat(5000, () => cloud.attempt((volumes) => volumes.usage(server.volume))),
  ]);
  awaited = 'every client to make progress';
  const clients = [...server.guests.slice(-1), ...group.clients];
  const goals = clients.map((client) => ({ client, answers: client.answers + 10 }));
  while (goals.some(({ client, answers }) => client.answers < answers)) await time.sleep(500);
  awaited = "the volume to reach its guest's machine";
  const holder = async () => (await cloud.until((volumes) => volumes.get(server.volume))).gateway;
  while (!(await holder()).endsWith(server.host.name)) await time.sleep(1000);
  if (!faults.wasFull && [...server.guests, ...group.clients].some(({ disk }) => disk.errors > 0))
    cloud.report('a client got an I/O error although no disk was full');
  if (!faults.wasFull && hosts.errors > 0) cloud.report('the only live host was refused');
}
