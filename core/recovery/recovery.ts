/**
 * Recovery after a database restore: held operations, differences from the storage, and repairs.
 */

import { Failure, isFailure, messageOf } from '#common';
import type { Events } from '#core/journal';
import type { Adoption, Difference, Differences, Operation, Operations } from '#core/operations';
import type { State } from '#core/state';
import { stillRestoring } from './awaited-volumes.ts';
import {
  type ActionResult,
  type DifferenceEntry,
  differenceEntryOf,
  type HeldOperation,
  problem,
  problemsOf,
  type RecoveryReport,
} from './report.ts';

export interface RecoveryParts {
  readonly state: State;
  readonly operations: Operations;
  readonly events: Events;
  compare(): Differences;
  /** Volumes are still coming back from a backup, so the storage proves nothing yet. */
  isRestoring(): Promise<boolean>;
  /** Lets the lifecycle rules and expiry times of restored buckets apply again. */
  releaseLifecycle(): Promise<void>;
}

export const repairEvent = 'recovery.repair';
const pageRows = 1_000;

export class Recovery {
  private readonly parts: RecoveryParts;
  /** From the last comparison, so that `status` need not read the whole store. */
  private differences: readonly DifferenceEntry[] = [];

  constructor(parts: RecoveryParts) {
    this.parts = parts;
  }

  async problems(): Promise<string[]> {
    const { restore } = this.parts.operations;
    if (!restore.isChecked)
      return [
        problem(
          'operations wait until the storage can be read, to check that the database is current',
          `pileus status`,
        ),
      ];
    const recovery = await restore.recovery();
    if (recovery !== undefined && (await this.parts.isRestoring()))
      return [
        problem(
          'servers and the review wait until all volumes are restored',
          'pileus backup status',
        ),
      ];
    if (recovery !== undefined)
      return problemsOf({
        since: timeOf(recovery.sinceUs),
        held: await this.held(),
        differences: this.differences,
      });
    // A released operation that fails is held again, also after the recovery was finished.
    return (await restore.countHeld()) === 0
      ? []
      : problemsOf({ since: null, held: await this.held(), differences: [] }).slice(1);
  }

  async report(): Promise<RecoveryReport> {
    await this.checkRestored();
    const recovery = await this.parts.operations.restore.recovery();
    return {
      since: recovery === undefined ? null : timeOf(recovery.sinceUs),
      cause: recovery?.cause ?? null,
      held: await this.held(),
      differences: await this.compare(),
      repaired: recovery === undefined ? [] : await this.repairedSince(recovery.sinceUs),
    };
  }

  /** Runs every repair that deletes no data. A failed repair remains a difference. */
  async repair(signal?: AbortSignal): Promise<ActionResult[]> {
    await this.checkRestored();
    const { state, events } = this.parts;
    const done: ActionResult[] = [];
    for await (const difference of this.parts.compare()) {
      if (signal?.aborted === true) return done;
      const { resource, id, projectId, detail, repair } = difference;
      if (repair === undefined) continue;
      const line = await attempt(difference, async () => `${detail}: ${await repair()}`);
      done.push(line);
      const event = {
        type: repairEvent,
        resource: { type: resource, id },
        projectId,
        payload: { result: line.result },
      };
      if (line.ok) await state.transaction((transaction) => events.emit(transaction, event));
    }
    await this.compare();
    return done;
  }

  /** Without `ids`, applies to all held operations. */
  async decide(
    action: 'release' | 'cancel',
    ids: readonly string[] | undefined,
  ): Promise<ActionResult[]> {
    await this.checkRestored();
    const { operations } = this.parts;
    const held = new Set((await this.held()).map(({ id }) => id));
    const unknownId = ids?.find((id) => !held.has(id));
    if (unknownId !== undefined)
      throw new Failure(
        'missing',
        'operation-not-held',
        `No held operation has the id ${unknownId}: see pileus backup review list`,
      );
    const done: ActionResult[] = [];
    for (const id of ids ?? held) {
      const line = await attempt({ resource: 'operation', id }, async () => {
        // The action on the operation's parent may already have included the operation.
        if ((await operations.find(id))?.held === true) await operations[action](id);
        return action === 'release' ? 'released' : 'cancelled; nothing was undone';
      });
      done.push(line);
    }
    return action === 'cancel' ? [...done, ...(await this.repair())] : done;
  }

  async adopt(ids: readonly string[], adoption: Adoption): Promise<ActionResult[]> {
    const chosen = await this.choose('adopt', ids);
    const done: ActionResult[] = [];
    for (const { difference, act } of chosen)
      done.push(await attempt(difference, () => act(adoption)));
    // The repair then restores the snapshots and attachments of an adopted volume.
    return [...done, ...(await this.repair())];
  }

  /**
   * Adopting a volume changes only the database. Adopting an image would replace its stored data.
   */
  async adoptVolumes(adoption: Adoption): Promise<ActionResult[]> {
    const done: ActionResult[] = [];
    for await (const difference of this.parts.compare()) {
      const { resource, kind, adopt } = difference;
      if (resource === 'volume' && kind === 'unknown' && adopt !== undefined)
        done.push(await attempt(difference, () => adopt(adoption)));
    }
    return done;
  }

  /** Without `ids`, deletes every record whose data is missing. */
  async delete(ids: readonly string[] | undefined): Promise<ActionResult[]> {
    const done: ActionResult[] = [];
    for (const { difference, act } of await this.choose('delete', ids))
      done.push(await attempt(difference, act));
    await this.compare();
    return done;
  }

  async finish({ force }: { readonly force: boolean }): Promise<readonly DifferenceEntry[]> {
    const { restore } = this.parts.operations;
    if ((await restore.recovery()) === undefined)
      throw new Failure(
        'conflict',
        'no-recovery',
        'No recovery is open, so there is nothing to finish',
      );
    // Resources whose operations have ended since the start are repaired only now.
    await this.repair();
    const { differences } = this;
    const atRisk = differences.filter((one) => one.at_risk);
    const [first] = atRisk;
    if (first !== undefined && !force)
      throw new Failure(
        'conflict',
        'recovery-undecided',
        `Finishing could delete ${first.resource} ${first.id}${atRisk.length > 1 ? ` and ${atRisk.length - 1} more` : ''}: see pileus backup review list and decide, or add --force`,
      );
    await restore.checkNoneHeld();
    // This comes first, because a finished recovery cannot repeat it.
    await this.parts.releaseLifecycle();
    await restore.finish();
    return differences;
  }

  private async checkRestored(): Promise<void> {
    if (await this.parts.isRestoring())
      throw stillRestoring('The review begins when all volumes are restored from the backup');
  }

  /** Compares again, to act on the current state. Fails unless every ID is found. */
  private async choose<A extends 'adopt' | 'delete'>(
    action: A,
    ids: readonly string[] | undefined,
  ) {
    await this.checkRestored();
    const byId = new Map<string, { difference: Difference; act: NonNullable<Difference[A]> }>();
    for await (const difference of this.parts.compare()) {
      const act = difference[action];
      const isChosen =
        ids === undefined ? difference.kind === 'missing' : ids.includes(difference.id);
      if (isChosen && act !== undefined && !byId.has(difference.id))
        byId.set(difference.id, { difference, act });
    }
    return [...new Set(ids ?? byId.keys())].map((id) => {
      const choice = byId.get(id);
      if (choice !== undefined) return choice;
      throw new Failure(
        'missing',
        'no-such-difference',
        `There is nothing to ${action} with the id ${id}: see pileus backup review list`,
      );
    });
  }

  private async compare(): Promise<readonly DifferenceEntry[]> {
    const lines: DifferenceEntry[] = [];
    for await (const difference of this.parts.compare()) lines.push(differenceEntryOf(difference));
    this.differences = lines;
    return lines;
  }

  private async held(): Promise<HeldOperation[]> {
    const held: Operation[] = [];
    const query = new URLSearchParams({ limit: String(pageRows) });
    for (;;) {
      const { rows } = await this.parts.operations.list(query, {
        projectId: undefined,
        held: true,
      });
      held.push(...rows);
      const last = rows.at(-1);
      if (last === undefined || rows.length < pageRows) return held.map(heldLine);
      query.set('marker', last.id);
    }
  }

  private async repairedSince(sinceUs: number): Promise<ActionResult[]> {
    const lines: ActionResult[] = [];
    for (let after: string | undefined; ;) {
      const events = await this.parts.events.list({ type: repairEvent, after, limit: pageRows });
      for (const { atUs, resource, payload } of events)
        if (atUs >= sinceUs && resource !== undefined)
          lines.push({
            resource: resource.type,
            id: resource.id,
            ok: true,
            result: String(payload?.result),
          });
      if (events.length < pageRows) return lines;
      after = events.at(-1)?.cursor;
    }
  }
}

const timeOf = (us: number): string => new Date(us / 1000).toISOString();

function heldLine(operation: Operation): HeldOperation {
  const { id, workflow, resource, projectId, step } = operation;
  return {
    id,
    workflow,
    resource_type: resource?.type ?? null,
    resource_id: resource?.id ?? null,
    project_id: projectId ?? null,
    step,
    undoes: operation.state === 'undoing' || operation.cancelAsked,
    created_at: timeOf(operation.createdAtUs),
  };
}

async function attempt(
  { resource, id }: Pick<Difference, 'resource' | 'id'>,
  act: () => Promise<string>,
): Promise<ActionResult> {
  try {
    return { resource, id, ok: true, result: await act() };
  } catch (error) {
    if (!isFailure(error)) throw error;
    return { resource, id, ok: false, result: messageOf(error) };
  }
}
