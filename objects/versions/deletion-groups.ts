/**
 * Group commit for deletions by version ID: the deletions that wait for the same name become one
 * change. If Object Lock refuses the change, each deletion is tried alone, and gets its own answer.
 */
import type { Container } from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import { isRefusal } from '../failures.ts';
import type { DeleteOptions, DeleteOutcome, ObjectRef } from '../object-service.ts';
import { changeVersions, type Decide } from './change-versions.ts';
import { overrideOf } from './check-locks.ts';
import { deleteVersion, outcomeOf, withoutVersions } from './delete-version.ts';
import { SharedScans } from './shared-scans.ts';
import type { Entry } from './version-rows.ts';

interface Group {
  readonly container: Container;
  readonly versionIds: string[];
  /** The deleted versions, in the order of their IDs. */
  readonly done: Promise<readonly (Entry | undefined)[]>;
}

/** The head lists the deleted versions until its next change. */
const versionsMax = 32;
/** With fewer names in flight, a shared scan would rarely replace more than one scan. */
const sharingNamesMin = 4;

export class DeletionGroups {
  /**
   * Invariant: a deletion joins only a group that has not begun to decide. The group's head may be
   * older than the deletion, but `changeVersions` confirms the head after the decision.
   */
  private readonly open = new Map<string, Group>();
  private readonly scans = new SharedScans();

  async delete(
    context: ObjectContext,
    ref: ObjectRef,
    options: DeleteOptions,
  ): Promise<DeleteOutcome> {
    const { versionId = 'null', conditions, onlyIf, leaves } = options;
    if (versionId === 'null' || (conditions ?? onlyIf ?? leaves) !== undefined)
      return await deleteVersion(context, ref, options);
    const key = `${overrideOf(options)}/${ref.container.id}/${ref.name}`;
    const waiting = this.open.get(key);
    const fits =
      waiting?.container === ref.container &&
      waiting.versionIds.length < versionsMax &&
      !waiting.versionIds.includes(versionId);
    const { versionIds, done } = fits ? waiting : this.begin(context, { key, ref, options });
    const at = versionIds.push(versionId) - 1;
    try {
      return outcomeOf(options, (await done)[at]);
    } catch (error) {
      if (versionIds.length === 1 || !isRefusal(error)) throw error;
      return await deleteVersion(context, ref, options);
    }
  }

  private begin(
    context: ObjectContext,
    {
      key,
      ref,
      options,
    }: { readonly key: string; readonly ref: ObjectRef; readonly options: DeleteOptions },
  ): Group {
    const versionIds: string[] = [];
    const close = () => {
      if (this.open.get(key) === group) this.open.delete(key);
    };
    const decide: Decide<(Entry | undefined)[]> = async (versions, top) => {
      close();
      const answer = await Promise.all(versionIds.map((id) => versions.find(id)));
      const deleted = answer.filter((found) => found !== undefined);
      if (deleted.length === 0) return { answer };
      const change = await withoutVersions(versions, top, deleted, options);
      return change && { answer, change };
    };
    const scans = this.open.size >= sharingNamesMin ? this.scans : undefined;
    const done = changeVersions(context, ref, decide, scans).finally(close);
    const group: Group = { container: ref.container, versionIds, done };
    this.open.set(key, group);
    return group;
  }
}
