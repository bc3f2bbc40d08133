/** Prices before anybody pays them: CloudKitty's quote, which is a number for an hour, and one's own that says the currency and the month. */
import Type from 'typebox';
import { closedObject, type Route } from '#cloud/api';
import type { UsageFacts } from '#cloud/usage';
import { type BillingCaller, route } from '../caller.ts';
import type { BillingCore } from '../core.ts';
import { invalid } from '../failures.ts';
import { estimateOf } from '../money/estimate.ts';
import { factProblem } from '../money/facts.ts';
import { chargedKinds } from '../money/price-book.ts';

/** Of rates, as in reports. */
const digits = 5;

const kind = Type.Enum([...chargedKinds]);
const facts = Type.Record(
  Type.String({ maxLength: 64 }),
  Type.Union([Type.String({ maxLength: 255 }), Type.Number(), Type.Boolean(), Type.Null()]),
  { maxProperties: 32 },
);
const count = Type.Integer({ minimum: 1, maximum: 100 });
const resourcesMax = 20;

const Wanted = closedObject({
  resources: Type.Array(closedObject({ kind, facts, count: Type.Optional(count) }), {
    minItems: 1,
    maxItems: resourcesMax,
  }),
});

/** CloudKitty's words for the same. */
const Quoted = Type.Object({
  resources: Type.Array(
    Type.Object({ service: kind, desc: Type.Optional(facts), volume: Type.Optional(count) }),
    { minItems: 1, maxItems: resourcesMax },
  ),
});

/** A mistyped fact would cost nothing. CloudKitty's `desc` is free metadata, and is not checked. */
function checkFacts({ kind, facts }: Type.Static<typeof Wanted>['resources'][number]): void {
  for (const [name, value] of Object.entries(facts)) {
    const problem = value === null ? undefined : factProblem(kind, name, value);
    // Quantities may come as text.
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
        const book = await core.presentBook();
        const wanted = resources.map(({ service, desc = {}, volume = 1 }) => ({
          kind: service,
          facts: desc as UsageFacts,
          count: volume,
        }));
        const hour = book && estimateOf(book, wanted, core.nowUs()).hour;
        return { body: Number(hour?.text(digits) ?? 0) };
      },
    }),
    route.post('/v1/estimates', {
      policy: 'rating:quote',
      isQuestion: true,
      body: Wanted,
      handle: async ({ body: { resources } }) => {
        resources.forEach(checkFacts);
        const book = await core.presentBook();
        if (book === undefined) return { body: { estimate: null } };
        const wanted = resources.map((one) => ({ count: 1, ...one }));
        const { hour, month } = estimateOf(book, wanted, core.nowUs());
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
