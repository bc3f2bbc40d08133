/** Checks that the resources exist that parameters with a `custom_constraint` name. */
import { isFailure, messageOf } from '#common';
import { isLookup, type Lookups, lookupValues } from '../resource-runtime/lookups.ts';
import { isFormat } from '../template/custom-constraints.ts';
import type { StackDefinition } from '../template/definition.ts';
import { spend } from '../template/meter.ts';
import { problem, withErrorPath } from '../template/problem.ts';
import type { Template } from '../template/template.ts';
import { at, isList, isMap, textOf } from '../template/value.ts';
import type { SendRequest, Service } from '../types/type.ts';

type Listing = readonly [service: Service, path: string, key: string];

const keystone = ['domain', 'group', 'project', 'region', 'role', 'service', 'user'];

/** Kinds of resource that parameters may name, although no property has a lookup for them. */
const listings: ReadonlyMap<string, Listing> = new Map<string, Listing>([
  ...keystone.map((one) => [`keystone.${one}`, ['identity', `/${one}s`, `${one}s`]] as const),
  ['nova.network', ['network', '/v2.0/networks', 'networks']],
  ['neutron.address_scope', ['network', '/v2.0/address-scopes', 'address_scopes']],
  ['neutron.segment', ['network', '/v2.0/segments', 'segments']],
  ['cinder.qos_specs', ['volume', '/qos-specs', 'qos_specs']],
  ['barbican.secret', ['key_manager', '/v1/secrets', 'secrets']],
  ['barbican.container', ['key_manager', '/v1/containers', 'containers']],
]);

/** Heat's constraints that cannot be checked here. Portable templates use them optionally. */
const unchecked =
  /^(?:(?:blazar|designate|ironic|magnum|manila|mistral|monasca|octavia|sahara|senlin|trove|zaqar)\.|neutron\.(?:lbaas\.|taas\.|flow_classifier$|port_pair)|nova\.host$)/;

const isKnown = (name: string): boolean =>
  isLookup(name) || isFormat(name) || listings.has(name) || unchecked.test(name);

export function refuseUnknownConstraints({ parameters }: Template): void {
  for (const { name, constraints } of parameters.values())
    for (const { custom_constraint: named } of constraints)
      if (named !== undefined && !isKnown(named))
        throw withErrorPath(
          problem(
            `The custom constraint "${named}" is not supported (constraint not found). Correct its name, or remove it`,
          ),
          ['parameters', name],
        );
}

export function spendOnNamedResources({ template, parameters }: StackDefinition): void {
  for (const { name, constraints } of template.parameters.values())
    for (const { custom_constraint: named = '' } of constraints) {
      const value = parameters.get(name) ?? '';
      if (value !== '' && (isLookup(named) || listings.has(named)))
        spend(lookupValues * (isList(value) ? value.length : 1));
    }
}

export async function checkNamedResources(
  { template, parameters }: StackDefinition,
  lookups: Lookups,
  send: SendRequest,
): Promise<void> {
  for (const { name, constraints, hidden } of template.parameters.values())
    for (const { custom_constraint: named = '' } of constraints) {
      const value = parameters.get(name) ?? '';
      const listing = template.edition === 1 ? undefined : listings.get(named);
      if (value === '' || (!isLookup(named) && listing === undefined)) continue;
      try {
        for (const one of (isList(value) ? value : [value]).map(textOf)) {
          if (isLookup(named)) await lookups.find(named, one);
          else if (listing !== undefined && (await isMissing(send, listing, one)))
            throw problem(`The ${named} (${one}) could not be found.`);
        }
      } catch (error) {
        if (!isFailure(error, 'invalid')) throw error;
        const why = hidden
          ? `its value names no ${named}`
          : `Error validating value '${textOf(value)}': ${messageOf(error)}`;
        throw problem(`Parameter '${name}' is invalid: ${why}`, undefined, []);
      }
    }
}

/** Also false if the caller may not list them. The service decides when the value is used. */
async function isMissing(
  send: SendRequest,
  [service, path, key]: Listing,
  value: string,
): Promise<boolean> {
  // Barbican's resources are named by their URLs, and Keystone's may be written `name{domain}`.
  const name = value.replace(service === 'key_manager' ? /^.*\//s : /\{[^{}]*\}$/, '');
  const encoded = encodeURIComponent(name);
  try {
    if ((await send({ service, method: 'GET', path: `${path}/${encoded}` })) !== undefined)
      return false;
    const answer = await send({ service, method: 'GET', path: `${path}?name=${encoded}` });
    const listed = answer && at(answer, key);
    return !(isList(listed) && listed.some((one) => isMap(one) && at(one, 'name') === name));
  } catch (error) {
    if (isFailure(error, 'denied')) return false;
    throw error;
  }
}
