/** The nested stack of a resource. It has the resource's id, which makes creation idempotent. */

import { Failure } from '#common';
import type { Content, StackContext } from '../core.ts';
import { isTransientFailure } from '../failures.ts';
import { compute } from '../jobs/compute.ts';
import { sizeCheckJob } from '../jobs/define.ts';
import { createStack, type Revision, revise } from '../stack-model/change.ts';
import {
  contentOf,
  emptyContent,
  nestedContent,
  persistentContent,
} from '../stack-model/content.ts';
import { withFacade } from '../stack-model/facade.ts';
import { snapshotIdOf } from '../stack-model/snapshots.ts';
import { findStack, normalizedStackRow, stackRevisionOf, viewOf } from '../stack-model/view.ts';
import { isLimit } from '../template/problem.ts';
import { at, isEqual, isMap } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { nestedStackMissing } from '../types/heat/nested-actions.ts';
import type { NestedStack, NestedStacks } from '../types/type.ts';
import { removalKey } from './live-resource.ts';
import type { ResourceRecord } from './resource-record.ts';
import { authorOf, commonAuthor } from './rights.ts';
import { StackValues } from './values.ts';

export function nestedStacks(
  around: StackContext,
  record: ResourceRecord,
  name: string,
): NestedStacks {
  const { core, stack, evaluation } = around;
  const { id } = record;
  const open = async () => {
    const nested = await findStack(core, id);
    if (nested === undefined || nested.deleted_at_us !== null) throw nestedStackMissing();
    const view = await viewOf(core, nested);
    const values =
      evaluation instanceof StackValues ? evaluation.within(view) : new StackValues(view);
    return { view, values };
  };
  // Cached, because a group needs it for each member.
  let opened: ReturnType<typeof open> | undefined;
  const values = () => {
    opened ??= open();
    return opened;
  };
  const change = async (revision: Revision) => {
    opened = undefined;
    await core.change(async (tx) => {
      const row = await tx
        .selectFrom('stack')
        .selectAll()
        .where('id', '=', id)
        .executeTakeFirstOrThrow();
      await revise(core, tx, normalizedStackRow(row), revision);
    });
  };
  const { delegation } = stack;
  const { rollback, defers = stack.rollback === 1 ? 'always' : 'while-room' } = around.content;
  const undoing = rollback === undefined ? {} : { rollback };
  return {
    ensure: async (spec) => {
      const { action } = stack;
      await compute(around, sizeCheckJob, spec);
      const inherited = nestedContent(around.content, spec, record.name, action);
      const nested = await findStack(core, id);
      const own = commonAuthor(core, record.row.delegation, authorOf(around));
      const author =
        spec.keepsDefinitions === true && nested !== undefined
          ? commonAuthor(core, own, authorOf(await stackRevisionOf(core, nested)))
          : own;
      const within = { ...(await withFacade(around, record, inherited)), author };
      // A restore and a converging update run again even if their content is unchanged.
      const isRepeatable = within.restore !== undefined || within.converge === true;
      const content = isRepeatable ? { ...within, visit: record.revision } : within;
      if (nested === undefined) return await begin(around, record, name, spec, content);
      const is = await contentOf(core, id, nested.wanted);
      const isThere = nested.failure === null && nested.action !== 'DELETE';
      const { rollback: _, defers: _defers, ...requested } = is;
      if (
        isThere &&
        isEqual(plain(isRepeatable ? requested : persistentContent(is)), plain(content))
      )
        return;
      await change({
        action: content.restore === undefined ? 'UPDATE' : 'RESTORE',
        delegation,
        content: { ...content, ...undoing, ...(spec.cleansUp === true ? {} : { defers }) },
      });
    },
    freeCapacity: async () => {
      const nested = await findStack(core, id);
      if (defers === 'always' || nested?.has_leftovers !== 1) return false;
      const content = persistentContent(await contentOf(core, id, nested.settled));
      await change({ action: 'UPDATE', content: { ...content, isCleanup: true }, delegation });
      return true;
    },
    remove: async () => {
      const nested = await findStack(core, id);
      if (nested === undefined || nested.deleted_at_us !== null) return;
      if (nested.action === 'DELETE' && nested.failure === null) return;
      const empty = emptyContent(await contentOf(core, id, nested.wanted));
      const isRequested = (at(record.state.progress, removalKey) ?? 'requested') === 'requested';
      const content: Content = isRequested ? empty : { ...empty, ...undoing, isAutomatic: true };
      await change({ action: 'DELETE', content, delegation });
    },
    visit: async (action) => {
      const nested = await findStack(core, id);
      if (nested === undefined || nested.deleted_at_us !== null) throw nestedStackMissing();
      const { visit, ...is } = await contentOf(core, id, nested.wanted);
      if (visit === record.revision && nested.action === action) return;
      const outer = around.content.snapshot ?? {
        id: snapshotIdOf(stack.id, record.revision),
        path: '',
      };
      const snapshot = { id: outer.id, path: `${outer.path}${record.name}/` };
      const content = {
        ...persistentContent(is),
        visit: record.revision,
        ...(action === 'SNAPSHOT' ? { snapshot } : {}),
      };
      await change({ action, content, delegation });
    },
    definitions: async () => {
      const nested = await findStack(core, id);
      if (nested === undefined || nested.deleted_at_us !== null) return {};
      const { template } = await contentOf(core, id, nested.wanted);
      const resources = isMap(template) ? at(template, 'resources') : undefined;
      return isMap(resources) ? resources : {};
    },
    state: async () => {
      const nested = await findStack(core, id);
      if (nested === undefined || nested.deleted_at_us !== null) return undefined;
      const { wanted, settled, failure } = nested;
      return {
        id,
        settled: wanted === settled,
        failure: failure?.replace(/^Resource [A-Z]+ failed: /, ''),
      };
    },
    outputs: async (only) => {
      const { view, values: all } = await values();
      const outputs: Record<string, Value> = {};
      for (const { name: output, value } of view.definition.outputs.values()) {
        if (only !== undefined && only !== output) continue;
        const resolved = all.resolve(value, ['outputs', output, 'value']);
        outputs[output] = await (only === undefined
          ? resolved.catch(nullUnlessTransient)
          : resolved);
      }
      return outputs;
    },
    references: async (only) => {
      const { view, values: all } = await values();
      const isCreated = ({ action, status }: ResourceRecord) =>
        action !== 'CREATE' || status === 'COMPLETE';
      const names = view.records
        .filter((one) => view.definition.resources.has(one.name))
        .filter((one) => one.isCurrent && (only === undefined || isCreated(one)))
        .map((one) => one.name);
      return Object.fromEntries(names.map((one) => [one, all.reference(one)]));
    },
    attribute: async (resource, path) => await (await values()).values.attribute(resource, path),
  };
}

/** As in Heat, an output that cannot be computed is null. */
function nullUnlessTransient(error: unknown): null {
  if (isTransientFailure(error) || isLimit(error)) throw error;
  return null;
}

const plain = (content: Content): Value => JSON.parse(JSON.stringify(content)) as ValueMap;

async function begin(
  { core, stack }: StackContext,
  { id, name: resource }: ResourceRecord,
  name: string,
  { timeoutMins }: NestedStack,
  content: Content,
): Promise<void> {
  if (stack.depth + 1 >= core.settings.depthMax)
    throw new Failure(
      'invalid',
      'request-limit',
      `Recursion depth exceeds ${core.settings.depthMax}.`,
      { worded: true },
    );
  await core.change(async (tx) => {
    const known = await tx.selectFrom('stack').select('id').where('id', '=', id).executeTakeFirst();
    if (known !== undefined) return;
    await createStack(
      core,
      tx,
      {
        id,
        name,
        projectId: stack.project_id,
        userId: stack.user_id,
        userName: stack.user_name,
        delegation: stack.delegation,
        rollback: false,
        timeoutMins,
        tags: [],
        ...(content.adopt === undefined ? {} : { isAdopted: true }),
        parent: { id: stack.id, resource, depth: stack.depth },
      },
      content,
    );
  });
}
