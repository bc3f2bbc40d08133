/**
 * Restarts all machines between the prepare and the accept of an update. An older write arrives
 * first, and is lost if the devices have forgotten their promises.
 */
import type { RowKey } from '#wire';
import type { Client } from './clients.ts';
import { type FaultParts, outage } from './faults.ts';
import type { Register } from './registers.ts';
import { UnknownOutcomes } from './unknown-outcomes.ts';

/** Longer than a restart, and shorter than the timeout of a request. */
const lateMs = 4000;

export async function restartAfterPromises(
  parts: FaultParts,
  how: {
    readonly register: Register;
    /** One for each of the first two API nodes. */
    readonly clients: readonly Client[];
    readonly isClean: boolean;
  },
): Promise<void> {
  const { time, fronts, machines } = parts;
  const { register, clients, isClean } = how;
  const [writer, updater] = clients;
  if (writer === undefined || updater === undefined) throw new RangeError('two clients are needed');
  // A store logs the first promise of a partition key.
  await updater.append(register);
  const isAbout = ({ partition, sort }: RowKey) =>
    partition === register.partition && sort === register.sort;
  const late = new UnknownOutcomes(parts);
  const cancels = fronts.map(({ name }) => late.awaitLate(name, isAbout, lateMs, () => {}));
  const written = writer.put(register, `late.${time.monotonicMs()}`);
  await time.sleep(200);
  const updated = updater.append(register);
  await time.sleep(400);
  for (const cancel of cancels) cancel();
  parts.note('restart after promises');
  if (isClean) await Promise.all(machines.map((machine) => machine.restart()));
  else await Promise.all(machines.map((machine) => outage(parts, [machine], 0)));
  await Promise.all([written, updated]);
  await writer.get(register);
}
