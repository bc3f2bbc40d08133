/** RESERVE (6), RELEASE (6), and PERSISTENT RESERVE IN and OUT (SPC-3, sections 6.11 and 6.12). */
import { joined } from '#common/nbd/byte-queue';
import { type Command, type CommandContext, packed } from './command.ts';
import { conflictIf, type Reservations, reservationTypes } from './reservations.ts';
import { refuseIf, sense } from './sense.ts';

const report = { keys: 0, reservation: 1, capabilities: 2, fullStatus: 3 };
const action = { register: 0, reserve: 1, release: 2, clear: 3, registerAnyway: 6 };
const parameterBytes = 24;
/** All six types are valid. No reservation persists through a power loss. */
const capabilities = Buffer.of(0, 8, 0, 0x80, 0xea, 0x01, 0, 0);
/** SPEC_I_PT and APTPL. */
const unsupportedFlags = 0x09;

export const reserve = ({ unit, initiator }: CommandContext): Command => ({
  access: 'status',
  run: () => void unit.reservations.reserve(initiator.nexus),
});

export const release = ({ unit, initiator }: CommandContext): Command => ({
  access: 'free',
  run: () => void unit.reservations.release(initiator.nexus),
});

export function persistentReserveIn({ cdb, unit: { reservations } }: CommandContext): Command {
  const chosen = cdb.readUInt8(1) & 0x1f;
  refuseIf(chosen > report.fullStatus);
  const describe = () => {
    if (chosen === report.capabilities) return capabilities;
    const body = Buffer.concat(descriptorsOf(reservations, chosen));
    return Buffer.concat([packed([4, reservations.generation >>> 0], [4, body.length]), body]);
  };
  return { access: 'status', run: () => [describe().subarray(0, cdb.readUInt16BE(7))] };
}

function descriptorsOf(reservations: Reservations, chosen: number): Buffer[] {
  const { keys, persistent, holderKey } = reservations;
  if (chosen === report.keys) return [...keys.values()].map(keyBytes);
  if (chosen === report.reservation)
    return persistent ? [keyBytes(holderKey), packed([6, persistent.type], [2, 0])] : [];
  return [...keys].flatMap(([nexus, key]) => {
    const type = reservations.holds(nexus) ? (persistent?.type ?? 0) : 0;
    // The initiator port's TransportID ends with a zero byte, and is padded to whole words.
    const port = Buffer.from(nexus.slice(0, nexus.lastIndexOf(' ')));
    const portBytes = (port.length + 4) & ~3;
    return [
      keyBytes(key),
      packed([5, Number(type !== 0)], [1, type], [6, 1], [4, 4 + portBytes]),
      packed([2, 0x4500], [2, portBytes]),
      Buffer.concat([port], portBytes),
    ];
  });
}

function keyBytes(key: bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(key);
  return bytes;
}

export function persistentReserveOut(context: CommandContext): Command {
  const { cdb, unit, initiator, offeredBytes } = context;
  const { reservations } = unit;
  const { nexus } = initiator;
  const chosen = cdb.readUInt8(1) & 0x1f;
  // A scope other than the logical unit makes the type invalid.
  const wanted = { nexus, type: cdb.readUInt8(2) };
  refuseIf(chosen > action.registerAnyway);
  refuseIf(chosen === action.reserve && !reservationTypes.includes(wanted.type));
  const hasParameters = cdb.readUInt32BE(5) === parameterBytes && offeredBytes >= parameterBytes;
  refuseIf(!hasParameters, sense.parameterLength);
  const run = async (data: readonly Buffer[]) => {
    const list = joined(data);
    const [key, actionKey] = [list.readBigUInt64BE(0), list.readBigUInt64BE(8)];
    const registers = chosen === action.register || chosen === action.registerAnyway;
    refuseIf(registers && (list.readUInt8(20) & unsupportedFlags) !== 0, sense.invalidParameter);
    const own = reservations.keys.get(nexus) ?? (registers ? 0n : undefined);
    conflictIf(chosen !== action.registerAnyway && own !== key);
    if (registers) reservations.register(nexus, actionKey);
    else if (chosen === action.reserve) reservations.reservePersistently(wanted);
    else if (chosen === action.release) reservations.releasePersistent(wanted);
    else if (chosen === action.clear) reservations.clear(nexus);
    else reservations.preempt(wanted, actionKey);
    // A preempted initiator's later commands conflict, and its started commands must have ended.
    await unit.changes.settled();
    return undefined;
  };
  return { access: 'status', outBytes: parameterBytes, run };
}
