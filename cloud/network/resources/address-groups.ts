/** Address groups: named lists of prefixes that security group rules can refer to. */
import type { Caller, Route } from '#core/api';
import { parseCidr, renderCidr } from '../addresses/ip.ts';
import { actorOf, type Request, route } from '../caller.ts';
import type { NetworkCore } from '../core.ts';
import { badRequest, fail } from '../failures.ts';
import {
  createOnly,
  type Input,
  InvalidValue,
  type Reader,
  readOnly,
  readValue,
  standardFields,
} from '../model/attributes.ts';
import type { AddressGroup } from '../model/documents.ts';
import { ipOrCidr, listOf, name } from '../model/readers.ts';
import { type Resource, standardNames } from '../model/resource.ts';
import { AnyBody, getInPath } from '../model/routes.ts';
import { sharedWith } from '../model/sharing.ts';
import { plainView } from '../model/views.ts';
import { unshare } from './rbac-grants.ts';

const entry: Reader = (value) => {
  ipOrCidr(value);
  const cidr = parseCidr(String(value));
  if (cidr === undefined) throw new InvalidValue(`'${String(value)}' is not a valid IP subnet`);
  return renderCidr(cidr);
};
const addresses = listOf(entry, 1_000);
/** Creation accepts only prefixes; the add and remove actions also accept addresses. */
const prefix: Reader = (value) => {
  if (!String(value).includes('/'))
    throw new InvalidValue(`'${String(value)}' is not a valid IP subnet`);
  return entry(value);
};

const attributes = {
  ...standardFields(name),
  addresses: createOnly(listOf(prefix, 1_000), [], { filter: false, sort: false }),
  shared: readOnly({ sort: false }),
};

export function addressGroups(core: NetworkCore): Resource<'address_group'> {
  return {
    ...standardNames('address_group', '/v2.0/address-groups'),
    attributes,
    sharedAs: 'address_group',
    indexed: { name: 'name' },
    views: async (db, documents, actor) => {
      const shared = await sharedWith(core, db, 'address_group', actor.projectId);
      return documents.map((group) => ({
        ...plainView(attributes, group),
        shared: shared.has(group.id),
      }));
    },
    create: (tx, values) =>
      core.insert(tx, 'address_group', {
        ...(values as unknown as AddressGroup),
        id: core.newId(),
      }),
    update: (tx, before, values) => core.update(tx, 'address_group', before, values),
    remove: async (tx, group) => {
      const rules = await core.list(tx, 'security_group_rule', {
        by: { remote_address_group_id: group.id },
      });
      if (rules.length > 0)
        throw fail(
          'address-group-in-use',
          `Address group ${group.id} is in use on one or more security group rules.`,
        );
      await unshare(core, tx, group.id);
      await core.remove(tx, group);
    },
  };
}

export function addressGroupActions(core: NetworkCore): Route<Caller>[] {
  const resource = addressGroups(core);
  const action = (
    verb: string,
    next: (held: readonly string[], input: readonly string[]) => string[],
  ) =>
    route.put(`/v2.0/address-groups/:id/${verb}`, {
      policy: 'any-token',
      body: AnyBody,
      handle: async (request) => {
        const input = readAddresses(request);
        const actor = actorOf(request);
        const changed = await core.change(async (tx) => {
          const { document, target } = await getInPath(core, tx, resource, request);
          if (!actor.may('update_address_group', target))
            throw fail('policy-not-authorized', `rule:${verb} is disallowed by policy`);
          return await core.update(tx, 'address_group', document, {
            addresses: next(document.addresses, input),
          });
        });
        const [view] = await resource.views(core.db, [changed], actor);
        return { body: { address_group: view } };
      },
    });
  return [
    action('add_addresses', (held, input) => {
      const twice = input.filter((one) => held.includes(one));
      if (twice.length > 0)
        throw fail(
          'addresses-already-exist',
          `Addresses ${twice.join(', ')} already exist in the address group.`,
        );
      return [...held, ...input];
    }),
    action('remove_addresses', (held, input) => {
      const missing = input.filter((one) => !held.includes(one));
      if (missing.length > 0)
        throw fail(
          'addresses-not-found',
          `Addresses ${missing.join(', ')} not found in the address group.`,
        );
      return held.filter((one) => !input.includes(one));
    }),
  ];
}

/** Clients send the list bare or inside the resource. */
function readAddresses(request: Request): string[] {
  const body = request.body as Input;
  const inside =
    typeof body.address_group === 'object' && body.address_group !== null
      ? Reflect.get(body.address_group, 'addresses')
      : undefined;
  const read = readValue('addresses', addresses, body.addresses ?? inside ?? null) as string[];
  if (read.length === 0) throw badRequest('Addresses are required');
  return read;
}
