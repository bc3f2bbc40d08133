/**
 * The schema of mapping rules, from a provider's claims (`remote`) to users and groups (`local`).
 */
import Type, { type Static } from 'typebox';
import { closedObject } from '#core/api';

const text = Type.String({ maxLength: 1024 });
const domain = closedObject({ id: Type.Optional(text), name: Type.Optional(text) });
const values = Type.Array(text, { maxItems: 256 });
const regex = Type.Optional(Type.Boolean());
const role = closedObject({ name: text });

const remote = Type.Union([
  closedObject({ type: text }),
  closedObject({ type: text, any_one_of: values, regex }),
  closedObject({ type: text, not_any_of: values, regex }),
  closedObject({ type: text, blacklist: values, regex }),
  closedObject({ type: text, whitelist: values, regex }),
]);

const local = closedObject({
  user: Type.Optional(
    closedObject({
      id: Type.Optional(text),
      name: Type.Optional(text),
      email: Type.Optional(text),
      domain: Type.Optional(domain),
      type: Type.Optional(Type.Union([Type.Literal('ephemeral'), Type.Literal('local')])),
    }),
  ),
  projects: Type.Optional(
    Type.Array(closedObject({ name: text, roles: Type.Array(role, { maxItems: 64 }) }), {
      maxItems: 64,
    }),
  ),
  group: Type.Optional(
    Type.Union([closedObject({ id: text }), closedObject({ name: text, domain })]),
  ),
  groups: Type.Optional(text),
  group_ids: Type.Optional(text),
  domain: Type.Optional(domain),
});

export const mappingRule = closedObject({
  local: Type.Array(local, { maxItems: 64 }),
  remote: Type.Array(remote, { minItems: 1, maxItems: 64 }),
});
export const mappingRules = Type.Array(mappingRule, { minItems: 1, maxItems: 256 });

export type MappingRule = Static<typeof mappingRule>;
export type LocalRule = Static<typeof local>;
export type RemoteRule = Static<typeof remote>;
