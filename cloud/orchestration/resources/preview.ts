/** The route that previews a new stack, including its nested stacks. */
import type { Route } from '#core/api';
import { callerOf, type Request, route, type StackCaller } from '../caller.ts';
import type { StackCore } from '../core.ts';
import type { PreparedStack } from '../jobs/prepare.ts';
import { prepareStack } from '../jobs/read-stack.ts';
import { hiddenIn } from '../resource-runtime/secrets.ts';
import { newStackRow } from '../stack-model/change.ts';
import { withFetchedFiles } from '../stack-model/fetch-files.ts';
import { projectOf } from '../stack-model/find.ts';
import { masked, maskedFields } from '../stack-model/masked.ts';
import {
  nameFrom,
  StackBody,
  type StackRequest,
  stackOptionsFrom,
} from '../stack-model/request.ts';
import { validateStack } from '../stack-model/validate.ts';
import type { StackRow } from '../tables.ts';
import { isList, isMap } from '../template/value.ts';
import type { Value, ValueMap } from '../template/value-types.ts';
import { stackDetail } from '../views.ts';

export const previewRoute = (core: StackCore): Route<StackCaller> =>
  route.post('/stacks/preview', {
    policy: 'stacks:preview',
    body: StackBody,
    isQuestion: true,
    handle: (request) => preview(core, request),
  });

/** As in Heat, the previewed stack has the id `None`. */
async function preview(core: StackCore, request: Request<StackRequest>) {
  const caller = callerOf(request);
  const body = await withFetchedFiles(core, request);
  const { timeoutMins, rollback, tags } = stackOptionsFrom(request.body);
  const spec = {
    id: 'None',
    name: nameFrom(request.body),
    projectId: projectOf(request),
    userId: caller.userId,
    userName: caller.userName,
    delegation: '',
    rollback: rollback ?? false,
    timeoutMins,
    tags: tags ?? [],
  };
  const stack = { ...newStackRow(spec, '', core.nowUs()), wanted: 1 };
  const prepared = await prepareStack(core, stack, body, { kind: 'preview' });
  await validateStack(core, caller.token, prepared);
  const { definition } = prepared;
  const resources = await withoutHidden(core, stack, prepared);
  const {
    stack_status: _,
    stack_status_reason: _reason,
    ...detail
  } = stackDetail(request, { stack, definition });
  return { body: { stack: { ...detail, resources } } };
}

/** A nested stack is the list of its resources. */
async function withoutHidden(
  core: StackCore,
  stack: StackRow,
  { content, resources }: PreparedStack,
) {
  const { texts: secrets } = await hiddenIn(core, stack, content);
  const leavesOf = (one: Value): ValueMap[] =>
    isList(one) ? one.flatMap(leavesOf) : isMap(one) ? [one] : [];
  const mask = (values: readonly Value[]) =>
    masked({ core, stack }, { secrets, masksCredentials: false }, values);
  const shown = (
    await maskedFields(mask, leavesOf(resources), ['properties', 'metadata'])
  ).reverse();
  const rebuilt = (one: Value): Value =>
    isList(one) ? one.map(rebuilt) : isMap(one) ? (shown.pop() ?? null) : one;
  return resources.map(rebuilt);
}
