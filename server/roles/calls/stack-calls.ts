/** The control calls behind `pileus stack …`. */
import { Type } from 'typebox';
import { harmView, type StackOperators } from '#cloud/orchestration';
import type { StackExplanation, StackPlanLine, StackReplay } from '../../control/answers.ts';
import { parseArguments } from '../../control/arguments.ts';
import type { ControlHandler } from '../../control/protocol.ts';

const Name = Type.String({ minLength: 1, maxLength: 255 });
const Files = Type.Record(Type.String(), Type.String());
const Plan = Type.Object({
  stack: Name,
  template: Type.Optional(Type.String()),
  environment_files: Type.Optional(Type.Array(Type.String())),
  files: Type.Optional(Files),
  parameters: Type.Optional(Files),
});
const Replay = Type.Object({
  ...Plan.properties,
  group: Name,
  days: Type.Integer({ minimum: 1, maximum: 30 }),
});
const Explain = Type.Object({ stack: Name });

export const stackCalls = (stacks: StackOperators): Readonly<Record<string, ControlHandler>> => ({
  'stack-plan': async (args): Promise<readonly StackPlanLine[]> => {
    const { stack, ...wanted } = parseArguments(Plan, args);
    return (await stacks.plan(stack, wanted)).map(
      ({ name, type, effect, changes, reason, ...harm }) => ({
        resource: name,
        type,
        effect,
        reason: reason ?? null,
        ...harmView(harm),
        changes: changes.map(({ property, before, after, replaces }) => ({
          property,
          before,
          replaces,
          // What is not known yet has no value at all.
          ...(after === undefined ? {} : { after }),
        })),
      }),
    );
  },
  'stack-files': (args) => stacks.fileNames(parseArguments(Explain, args).stack),
  'stack-replay': async (args): Promise<StackReplay> => {
    const { stack, group, days, ...wanted } = parseArguments(Replay, args);
    return await stacks.replay(stack, group, days, wanted);
  },
  'stack-explain': async (args): Promise<StackExplanation> => {
    const { resources, ...said } = await stacks.explain(parseArguments(Explain, args).stack);
    return {
      ...said,
      resources: resources.map(({ waitsFor, forSeconds, reason, ...one }) => ({
        ...one,
        waits_for: waitsFor,
        seconds: forSeconds ?? null,
        reason: reason ?? null,
      })),
    };
  },
});
