/** Routes of mappings (OS-FEDERATION). */
import Type, { type Static } from 'typebox';
import type { Route } from '#core/api';
import { type IdentityCaller, parameter, route } from '../../caller.ts';
import type { IdentityCore } from '../../core.ts';
import { badRequest, identityFailure } from '../../failures.ts';
import { mappingRules } from '../../federation/mapping-rules.ts';
import type { MappingRow } from '../../tables.ts';
import { collectionRoutes } from '../collection.ts';
import { rowsOf } from '../rows.ts';
import { linked, type View } from '../views.ts';

const mappings = rowsOf('identity_mapping', 'mapping');
const base = '/v3/OS-FEDERATION';

/** Allows extra fields, as Keystone does: clients send back `id` and `links`. */
const newMapping = Type.Object({
  rules: mappingRules,
  schema_version: Type.Optional(Type.Union([Type.Enum(['1.0', '2.0', '3.0', '']), Type.Null()])),
});

const mappingView = (row: MappingRow): View => ({ ...row, rules: JSON.parse(row.rules) });

/** An invalid regular expression would fail every login, so it is rejected here. */
function checkMapping({ rules, schema_version: version }: Static<typeof newMapping>): void {
  if (version && version !== '1.0')
    throw identityFailure('not-implemented', { what: 'A mapping schema_version other than 1.0' });
  for (const part of rules.flatMap((rule) => rule.remote)) {
    if (!('regex' in part) || part.regex !== true) continue;
    const expressions = Object.values(part).filter(Array.isArray).flat();
    for (const expression of expressions) {
      try {
        new RegExp(String(expression));
      } catch (error) {
        if (!(error instanceof SyntaxError)) throw error;
        throw badRequest(
          `${String(expression).slice(0, 100)} is not a regular expression. Correct it, or remove regex from the mapping rule`,
        );
      }
    }
  }
}

export function mappingRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  return [
    ...collectionRoutes(core, {
      rows: mappings,
      plural: 'mappings',
      member: 'mapping',
      prefix: '/OS-FEDERATION',
      verbs: ['list', 'show', 'update', 'delete'],
      create: newMapping,
      update: newMapping,
      listing: { filters: {}, sortKeys: ['id'], defaultSort: 'id' },
      view: mappingView,
      fresh: () => {
        throw identityFailure('method-not-allowed');
      },
      changed: (before, input) => {
        checkMapping(input);
        return { ...before, rules: JSON.stringify(input.rules) };
      },
    }),
    route.put(`${base}/mappings/:mapping_id`, {
      policy: 'identity:create_mapping',
      body: Type.Object({ mapping: newMapping }),
      handle: async (request) => {
        const { rules } = request.body.mapping;
        checkMapping(request.body.mapping);
        const row = {
          id: parameter(request, 'mapping_id'),
          rules: JSON.stringify(rules),
          schema_version: '1.0',
        };
        await core.change((transaction) => mappings.insert(transaction, row));
        const view = linked(request, 'OS-FEDERATION/mappings', mappingView(row));
        return { status: 201, body: { mapping: view } };
      },
    }),
  ];
}
