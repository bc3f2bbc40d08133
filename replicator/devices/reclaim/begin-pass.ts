/** Begins a pass of garbage collection, and decides whether it may condemn and delete blobs. */
import { type Clock, type Failure, isFailure, type Logger } from '#common';
import type { ReplicatorSettings } from '../../settings.ts';
import { marksOf } from '../change-marks.ts';
import type { Layout } from '../layout.ts';
import {
  checkDevices,
  isShortOfSpace,
  raiseReferenceFence,
  readEpoch,
  writeEpoch,
} from './devices.ts';
import type { Scratch } from './scratch.ts';
import type { PassState } from './state.ts';
import { hasAnyWaited } from './suspects.ts';

interface BeginParts {
  readonly layout: Layout;
  readonly scratch: Scratch;
  readonly clock: Clock;
  readonly log: Logger;
  readonly settings: ReplicatorSettings;
}

export interface BegunPass {
  readonly pass: PassState;
  /** Why a device did not store the reference fence. The pass then only finds new suspects. */
  readonly unfenced?: Failure;
  /** The devices' change marks before the pass read anything. Absent for a pass that resumes. */
  readonly marks?: string | undefined;
}

export async function beginOrResume(parts: BeginParts): Promise<BegunPass> {
  const { layout, scratch, clock, log } = parts;
  const statuses = await checkDevices(layout);
  const { state } = scratch;
  if (parts.settings.reclaim === 'report') state.isDryRun = true;
  else if (state.isDryRun === true) {
    delete state.isDryRun;
    delete state.pass;
    state.isStale = true;
  }
  // A pass of release 0.4 may have judged blobs without a fence, so it is not resumed.
  if (state.pass?.scopeRuns !== undefined) return { pass: state.pass };
  state.epoch = Math.max(clock.nowUs(), state.epoch + 1, (await readEpoch(layout)) + 1);
  await writeEpoch(layout, state.epoch, log);
  const pass: PassState = {
    phase: 'list',
    startedMs: scratch.runningMs(),
    isShortOfSpace: statuses.some(isShortOfSpace),
    done: 0,
    total: 0,
    queuesTombstones: true,
    blobRuns: [],
    ownerRuns: [],
    scopeRuns: [],
    judgedCount: 0,
    dueCount: 0,
    sweptBlobs: 0,
    sweptOwners: 0,
  };
  const unfenced = await fence(parts, pass);
  const rowReads = pass.fenceUs === undefined ? 1 : 2;
  const copies = statuses.reduce((sum, { rows, blobs }) => sum + rowReads * rows + blobs, 0);
  pass.total = Math.ceil(copies / layout.primariesOf(0).length);
  state.pass = pass;
  await scratch.save();
  // The epoch and the fence have changed the marks, on devices that have any.
  const marks = marksOf(layout, statuses) && marksOf(layout, await checkDevices(layout));
  return { pass, marks, ...(unfenced && { unfenced }) };
}

/** Half of the grace period is for the longest upload, and the other half for clock skew. */
async function fence(parts: BeginParts, pass: PassState): Promise<Failure | undefined> {
  const { layout, scratch, clock, settings } = parts;
  if (!hasAnyWaited(scratch.state, pass, settings)) return undefined;
  const timeUs = Math.max(0, Math.floor(clock.earliestUs() - (settings.orphanGraceMs / 2) * 1000));
  try {
    const isDryRun = settings.reclaim === 'report';
    pass.fenceUs = isDryRun ? timeUs : await raiseReferenceFence(layout, timeUs);
    return undefined;
  } catch (error) {
    // A read-only device must not keep a pass from purging rows and reporting.
    if (!isFailure(error, 'busy')) throw error;
    return error;
  }
}
