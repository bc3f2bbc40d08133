/** Price estimates: CloudKitty's hourly quote, and our own with a currency and a monthly cost. */
import Type from 'typebox';
import { closedObject, type Route } from '#core/api';
import { type UsageFacts, usageKinds } from '#core/usage';
import { type BillingCaller, route } from '../caller.ts';
import type { BillingCore } from '../core.ts';
import { invalid } from '../failures.ts';
import { estimateOf } from '../money/estimate.ts';
import { factProblem } from '../money/facts.ts';

const digits = 5;

const kind = Type.Enum([...usageKinds]);
const facts = Type.Record(
  Type.String({ maxLength: 64 }),
  Type.Union([Type.String({ maxLength: 255 }), Type.Number(), Type.Boolean(), Type.Null()]),
  { maxProperties: 32 },
);
const count = Type.Integer({ minimum: 1, maximum: 100 });
const resourcesMax = 20;

const EstimateBody = closedObject({
  resources: Type.Array(closedObject({ kind, facts, count: Type.Optional(count) }), {
    minItems: 1,
    maxItems: resourcesMax,
  }),
});

const Quoted = Type.Object({
  resources: Type.Array(
    Type.Object({ service: kind, desc: Type.Optional(facts), volume: Type.Optional(count) }),
    { minItems: 1, maxItems: resourcesMax },
  ),
});

/** A misspelled fact would be priced at zero. CloudKitty's free-form `desc` is not checked. */
function checkFacts({ kind, facts }: Type.Static<typeof EstimateBody>['resources'][number]): void {
  for (const [name, value] of Object.entries(facts)) {
    const problem = value === null ? undefined : factProblem(kind, name, value);
    // Quantities may be strings.
    if (problem !== undefined && factProblem(kind, name, Number(value)) !== undefined)
      throw invalid(`Invalid input: ${problem}`);
  }
}

export function estimateRoutes(core: BillingCore): Route<BillingCaller>[] {
  return [
    route.post('/v1/rating/quote', {
      policy: 'rating:quote',
      isQuestion: true,
      body: Quoted,
      handle: async ({ body: { resources } }) => {
        const book = await core.currentBook();
        const specs = resources.map(({ service, desc = {}, volume = 1 }) => ({
          kind: service,
          facts: desc as UsageFacts,
          count: volume,
        }));
        const hour = book && estimateOf(book, specs, core.nowUs()).hour;
        return { body: Number(hour?.text(digits) ?? 0) };
      },
    }),
    route.post('/v1/estimates', {
      policy: 'rating:quote',
      isQuestion: true,
      body: EstimateBody,
      handle: async ({ body: { resources } }) => {
        resources.forEach(checkFacts);
        const book = await core.currentBook();
        if (book === undefined) return { body: { estimate: null } };
        const specs = resources.map((one) => ({ count: 1, ...one }));
        const { hour, month } = estimateOf(book, specs, core.nowUs());
        const estimate = {
          currency: book.currency,
          hour: hour.text(digits),
          month: month.text(book.digits),
        };
        return { body: { estimate } };
      },
    }),
  ];
}
