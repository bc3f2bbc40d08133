/** Collects the result of one task. */
import { isFailure, messageOf } from '#common';
import type { Irreparable } from '../irreparable.ts';
import type { TaskResult } from '../machines/protocol.ts';
import { needsOperator } from '../needs-operator.ts';

/** A task stops copying to a device after this many consecutive copies without a response. */
const unreachableMax = 16;

export class TaskResultBuilder {
  readonly behind = new Set<number>();
  lacking = 0;
  unsettled = 0;
  needsCoordinator = false;
  private readonly irreparableMax: number;
  private readonly irreparable: Irreparable[] = [];
  private readonly full = new Set<number>();
  private readonly unreachable = new Map<number, number>();
  private error: string | undefined;

  constructor(irreparableMax: number) {
    this.irreparableMax = irreparableMax;
  }

  /**
   * Whether copies to the device are skipped as full or unreachable. Such a device is already
   * `behind`.
   */
  isGivenUp(device: number): boolean {
    return this.full.has(device) || (this.unreachable.get(device) ?? 0) >= unreachableMax;
  }

  isFull(device: number): boolean {
    return this.full.has(device);
  }

  copied(device: number): void {
    if (!this.isGivenUp(device)) this.unreachable.delete(device);
  }

  /** Records a failure of one of these devices, or of a source. */
  failed(devices: readonly number[], error: unknown): void {
    if (needsOperator(error)) this.error = messageOf(error);
    const isUnreachable = isFailure(error, 'unreachable') && error.code !== 'disk-error';
    this.needsCoordinator ||= isUnreachable;
    for (const device of devices) this.behind.add(device);
    const [device] = devices;
    if (device === undefined || devices.length > 1) return;
    if (isUnreachable) this.unreachable.set(device, (this.unreachable.get(device) ?? 0) + 1);
    if (isFailure(error) && error.code === 'device-full') this.full.add(device);
  }

  lost(entry: Irreparable): void {
    if (this.irreparable.length < this.irreparableMax) this.irreparable.push(entry);
  }

  get result(): TaskResult {
    const { irreparable, lacking, unsettled, needsCoordinator, error } = this;
    return {
      behind: [...this.behind],
      full: [...this.full],
      irreparable,
      lacking,
      unsettled,
      needsCoordinator,
      ...(error !== undefined && { error }),
    };
  }
}
