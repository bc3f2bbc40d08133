/** What the planners of SCSI commands receive and return, and the limits that the disk declares. */
import type { Initiator, LogicalUnit } from './logical-unit.ts';
import type { Access } from './reservations.ts';

export const lun = 1;
export const blockBytes = 512;
/** The physical block has 4 KiB. */
export const physicalExponent = 3;
export const transferBytesMax = 32 * 2 ** 20;
export const compareBlocksMax = 128;
export const sameBlocksMax = 2 ** 16;
export const unmapBlocksMax = 2 ** 20;
export const unmapRangesMax = 256;

/** A change is durable when it resolves. Failures of the medium are `CheckCondition`s. */
export interface BlockDevice {
  readonly sizeBytes: number;
  readonly readOnly: boolean;
  read(offset: number, length: number): Promise<Buffer[]>;
  write(offset: number, data: readonly Buffer[]): Promise<void>;
  zero(offset: number, length: number): Promise<void>;
  flush(): Promise<void>;
  /** Ends the writes of the target's sessions at other members. */
  claim(): Promise<void>;
  allocation(offset: number, length: number): Promise<{ bytes: number; hole: boolean }[]>;
}

export interface CommandContext {
  /** Padded to 16 bytes. */
  readonly cdb: Buffer;
  /** The data that the initiator is prepared to send. */
  readonly offeredBytes: number;
  readonly device: BlockDevice;
  readonly unit: LogicalUnit;
  readonly initiator: Initiator;
}

type Result = readonly Buffer[] | undefined;

/** A valid command that has not started. */
export interface Command {
  readonly access: Access;
  /** The data that the command needs from the initiator. */
  readonly outBytes?: number;
  /** The data that the command reads from the volume. */
  readonly inBytes?: number;
  /** Returns the data for the initiator. */
  readonly run: (data: readonly Buffer[]) => Result | Promise<Result>;
}

/** Throws a `CheckCondition` for an invalid command. */
export type Planner = (context: CommandContext) => Command;

/** A command that returns `data`, cut to its allocation length. */
export const returning = (access: Access, data: Buffer, allocatedBytes: number): Command => ({
  access,
  run: () => [data.subarray(0, allocatedBytes)],
});

/** Big-endian numbers, each given as its size in bytes and its value. */
export function packed(...fields: readonly (readonly [number, number])[]): Buffer {
  const hex = fields.map(([bytes, value]) => value.toString(16).padStart(2 * bytes, '0'));
  return Buffer.from(hex.join(''), 'hex');
}
