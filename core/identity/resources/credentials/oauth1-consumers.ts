/** Routes of OAuth 1.0a consumers. */
import Type from 'typebox';
import type { Route } from '#core/api';
import { type IdentityCaller, route } from '../../caller.ts';
import type { IdentityCore } from '../../core.ts';
import { badRequest, identityFailure } from '../../failures.ts';
import type { ConsumerRow } from '../../tables.ts';
import { collectionRoutes } from '../collection.ts';
import * as fields from '../fields.ts';
import { rowsOf } from '../rows.ts';
import { linked, type View } from '../views.ts';

export const consumers = rowsOf('identity_consumer', 'consumer');

export const purposeOf = (id: string) => `consumer ${id}`;

const shared = { description: Type.Optional(fields.nullable(fields.text)) };
const known = ['description', 'secret'];

const consumerView = (row: ConsumerRow): View => ({
  ...fields.parseExtra(row.extra),
  id: row.id,
  description: row.description,
});

export function consumerRoutes(core: IdentityCore): Route<IdentityCaller>[] {
  return [
    ...collectionRoutes(core, {
      rows: consumers,
      plural: 'consumers',
      member: 'consumer',
      prefix: '/OS-OAUTH1',
      verbs: ['list', 'show', 'update', 'delete'],
      create: Type.Object(shared),
      update: fields.updateSchema(shared),
      listing: { filters: {}, sortKeys: ['id'], defaultSort: 'id' },
      view: consumerView,
      fresh: () => {
        throw identityFailure('method-not-allowed');
      },
      changed: (before, input) => {
        if ('secret' in input) throw badRequest('Cannot change consumer secret');
        return {
          ...before,
          description: fields.updatedValue(input.description, before.description),
          extra: fields.mergeExtra(before.extra, fields.extraOf(input, known)),
        };
      },
    }),
    route.post('/v3/OS-OAUTH1/consumers', {
      policy: 'identity:create_consumer',
      body: Type.Object({ consumer: Type.Object(shared) }),
      handle: async (request) => {
        const { consumer } = request.body;
        const id = core.newId();
        const secret = core.random.bytes(32).toString('hex');
        const row: ConsumerRow = {
          id,
          description: consumer.description ?? null,
          sealed_secret: core.sealer.seal(purposeOf(id), secret),
          extra: JSON.stringify(fields.extraOf(consumer, known)),
        };
        await core.change((transaction) => consumers.insert(transaction, row));
        // The secret is returned only at creation.
        const view = linked(request, 'OS-OAUTH1/consumers', consumerView(row));
        return { status: 201, body: { consumer: { ...view, secret } } };
      },
    }),
  ];
}
