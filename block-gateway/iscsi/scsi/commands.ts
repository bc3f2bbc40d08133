/** The SCSI commands that a target supports, by operation code. */
import * as blocks from './block-commands.ts';
import { type Command, type CommandContext, lun, type Planner, returning } from './command.ts';
import * as described from './descriptions.ts';
import * as reserving from './reservation-commands.ts';
import { CheckCondition, refuseIf, sense, senseDataOf } from './sense.ts';

const [requestSense, inquiry, reportLuns] = [0x03, 0x12, 0xa0];

/** The disk is always ready, and has no removable medium. */
const succeed: Planner = () => ({ access: 'status', run: () => undefined });

const serviceActionsIn = new Map<number, Planner>([
  [0x10, described.readCapacity16],
  [0x12, blocks.getLbaStatus],
]);

const serviceActionIn: Planner = (context) => {
  const plan = serviceActionsIn.get(context.cdb.readUInt8(1) & 0x1f);
  if (plan === undefined) throw new CheckCondition(sense.invalidField);
  return plan(context);
};

const table: readonly (readonly [Planner, ...number[]])[] = [
  // TEST UNIT READY, START STOP UNIT, and PREVENT ALLOW MEDIUM REMOVAL.
  [succeed, 0x00, 0x1b, 0x1e],
  [blocks.read, 0x08, 0x28, 0xa8, 0x88],
  [blocks.write, 0x0a, 0x2a, 0xaa, 0x8a],
  // WRITE AND VERIFY. Stored data has checksums, so there is nothing further to compare.
  [blocks.write, 0x2e, 0xae, 0x8e],
  [blocks.verify, 0x2f, 0xaf, 0x8f],
  [blocks.synchronizeCache, 0x35, 0x91],
  [blocks.writeSame, 0x41, 0x93],
  [blocks.unmap, 0x42],
  [blocks.compareAndWrite, 0x89],
  [described.modeSense, 0x1a, 0x5a],
  [described.readCapacity10, 0x25],
  [serviceActionIn, 0x9e],
  [reserving.reserve, 0x16],
  [reserving.release, 0x17],
  [reserving.persistentReserveIn, 0x5e],
  [reserving.persistentReserveOut, 0x5f],
];

const planners = new Map(
  table.flatMap(([plan, ...codes]) => codes.map((code) => [code, plan] as const)),
);

/** Throws a `CheckCondition` for an invalid command, and to report a unit attention. */
export function planCommand(context: CommandContext, addressedLun: number): Command {
  const { cdb, initiator } = context;
  const code = cdb.readUInt8(0);
  const isPresent = addressedLun === lun;
  if (code === inquiry) return described.inquiry(context, isPresent);
  if (code === reportLuns) return described.reportLuns(context);
  const [attention] = isPresent ? initiator.attentions : [sense.noUnit];
  if (code === requestSense) refuseIf((cdb.readUInt8(1) & 1) !== 0);
  if (attention !== undefined) initiator.attentions.delete(attention);
  if (code === requestSense)
    return returning('free', senseDataOf(attention ?? sense.none), cdb.readUInt8(4));
  if (attention !== undefined) throw new CheckCondition(attention);
  const plan = planners.get(code);
  if (plan === undefined) throw new CheckCondition(sense.invalidOpcode);
  return plan(context);
}
