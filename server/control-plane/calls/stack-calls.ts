import { dataLossView, type StackOperators } from '#cloud/orchestration';
import type { StackExplanation } from '#core/control/calls/call-results';
import type { Handlers } from '#core/control/calls/call-table';

export const stackCalls = (stacks: StackOperators): Handlers<'stack-'> => ({
  'stack-plan': async ({ stack, ...request }) => {
    return (await stacks.plan(stack, request)).map(
      ({ name, type, effect, changes, reason, ...harm }) => ({
        resource: name,
        type,
        effect,
        reason: reason ?? null,
        ...dataLossView(harm),
        changes: changes.map(({ property, before, after, replaces }) => ({
          property,
          before,
          replaces,
          // A value that is not known yet is omitted.
          ...(after === undefined ? {} : { after }),
        })),
      }),
    );
  },
  'stack-files': (args) => stacks.fileNames(args.stack),
  'stack-replay': async ({ stack, group, days, ...request }) =>
    await stacks.replay(stack, group, days, request),
  'stack-explain': async (args): Promise<StackExplanation> => {
    const { resources, ...explanation } = await stacks.explain(args.stack);
    return {
      ...explanation,
      resources: resources.map(({ waitsFor, forSeconds, reason, ...one }) => ({
        ...one,
        waits_for: waitsFor,
        seconds: forSeconds ?? null,
        reason: reason ?? null,
      })),
    };
  },
});
