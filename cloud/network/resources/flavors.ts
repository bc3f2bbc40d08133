/** Router flavors and service profiles. OVN is the only driver, so they only gate creation. */
import type { Caller, Route } from '#core/api';
import { actorOf, type Request, route } from '../caller.ts';
import type { NetworkCore, Tx } from '../core.ts';
import { badRequest, fail } from '../failures.ts';
import { type Input, mutable, readOnly, required } from '../model/attributes.ts';
import type { Flavor, ServiceProfile } from '../model/documents.ts';
import { enforce } from '../model/enforcement.ts';
import { flag, name, oneOf, text } from '../model/readers.ts';
import { type Resource, standardNames } from '../model/resource.ts';
import { AnyBody, getInPath, param } from '../model/routes.ts';
import { plainView } from '../model/views.ts';

const routerService = 'L3_ROUTER_NAT';
const services = [routerService, 'FLAVORS', 'QOS', 'TRUNK', 'PORTFORWARDING'];
/** The driver's short name, and the one in Neutron's documentation. */
const drivers = ['', 'ovn', 'neutron.services.ovn_l3.service_providers.ovn.OvnDriver'];

const common = { id: readOnly(), description: mutable((value) => text(1024)(value ?? ''), '') };
const flavorAttributes = {
  ...common,
  name: mutable(name, ''),
  enabled: mutable(flag, true),
  service_type: required(oneOf(services)),
  service_profiles: readOnly({ filter: false, sort: false }),
};
const profileAttributes = {
  ...common,
  enabled: mutable(flag, true),
  driver: mutable(text(1024), ''),
  metainfo: mutable(text(4096), ''),
};

export function flavors(core: NetworkCore): Resource<'flavor'> {
  return {
    ...standardNames('flavor', '/v2.0/flavors'),
    attributes: flavorAttributes,
    indexed: { name: 'name' },
    alsoVisible: async () => [{}],
    views: async (_, documents) => documents.map((one) => plainView(flavorAttributes, one)),
    create: (tx, values) =>
      core.insert(tx, 'flavor', {
        ...(values as unknown as Flavor),
        id: core.newId(),
        project_id: '',
        service_profiles: [],
      }),
    update: async (tx, before, values) => {
      await refuseUsed(core, tx, before);
      return await core.update(tx, 'flavor', before, values);
    },
    remove: async (tx, flavor) => {
      await refuseUsed(core, tx, flavor);
      await core.remove(tx, flavor);
    },
  };
}

export function serviceProfiles(core: NetworkCore): Resource<'service_profile'> {
  return {
    ...standardNames('service_profile', '/v2.0/service_profiles'),
    attributes: profileAttributes,
    indexed: {},
    views: async (_, documents) => documents.map((one) => plainView(profileAttributes, one)),
    create: async (tx, values) => {
      const input = values as unknown as ServiceProfile;
      checkProfile(input);
      return await core.insert(tx, 'service_profile', {
        ...input,
        id: core.newId(),
        project_id: '',
      });
    },
    update: async (tx, before, values) => {
      checkProfile({ ...before, ...(values as Partial<ServiceProfile>) });
      await refuseBound(core, tx, before);
      return await core.update(tx, 'service_profile', before, values);
    },
    remove: async (tx, profile) => {
      await refuseBound(core, tx, profile);
      await core.remove(tx, profile);
    },
  };
}

function checkProfile({ driver, metainfo }: ServiceProfile): void {
  if (driver === '' && metainfo === '')
    throw fail('service-profile-empty', 'Service Profile needs either a driver or metainfo.');
  if (!drivers.includes(driver))
    throw fail(
      'service-profile-driver-not-found',
      `Service Profile driver ${driver.slice(0, 255)} could not be found.`,
    );
}

async function refuseUsed(core: NetworkCore, tx: Tx, flavor: Flavor): Promise<void> {
  const routers = await core.list(tx, 'router', { by: { flavor_id: flavor.id } });
  if (routers.length > 0)
    throw fail('flavor-in-use', `Flavor ${flavor.id} is used by some service instance.`);
}

async function refuseBound(core: NetworkCore, tx: Tx, profile: ServiceProfile): Promise<void> {
  const users = await core.list(tx, 'flavor', { by: { service_profile: profile.id } });
  if (users.length > 0)
    throw fail(
      'service-profile-in-use',
      `Service Profile ${profile.id} is used by some service instance.`,
    );
}

/** A router's flavor must exist, be enabled and have a service profile. */
export async function checkFlavor(core: NetworkCore, tx: Tx, flavorId: string): Promise<void> {
  const flavor = await core.get(tx, 'flavor', flavorId);
  if (flavor.service_type !== routerService)
    throw badRequest(
      `Flavor ${flavor.id} is for the service ${flavor.service_type}. Choose a flavor of type ${routerService}.`,
    );
  if (!flavor.enabled) throw fail('flavor-disabled', 'Flavor is not enabled.');
  const profiles = await core.list(tx, 'service_profile', { ids: flavor.service_profiles });
  if (!profiles.some((profile) => profile.enabled))
    throw fail('service-profile-disabled', 'Service Profile is not enabled.');
}

export function flavorActions(core: NetworkCore): Route<Caller>[] {
  const change = async (
    request: Request,
    verb: string,
    next: (tx: Tx, flavor: Flavor) => Promise<string[]>,
  ): Promise<Flavor> => {
    const actor = actorOf(request);
    enforce(actor, `${verb}_flavor_service_profile`, {});
    return await core.change(async (tx) => {
      const { document } = await getInPath(core, tx, flavors(core), request);
      return await core.update(tx, 'flavor', document, {
        service_profiles: await next(tx, document),
      });
    });
  };
  return [
    route.post('/v2.0/flavors/:id/service_profiles', {
      policy: 'any-token',
      body: AnyBody,
      handle: async (request) => {
        const profileId = profileIn(request.body as Input);
        const flavor = await change(request, 'create', async (tx, { id, service_profiles }) => {
          await core.get(tx, 'service_profile', profileId);
          if (service_profiles.includes(profileId))
            throw fail(
              'flavor-service-profile-binding-exists',
              `Service Profile ${profileId} is already associated with flavor ${id}.`,
            );
          return [...service_profiles, profileId];
        });
        return { status: 201, body: { service_profile: plainView(flavorAttributes, flavor) } };
      },
    }),
    route.delete('/v2.0/flavors/:id/service_profiles/:profile_id', {
      policy: 'any-token',
      handle: async (request) => {
        const profileId = param(request, 'profile_id');
        await change(request, 'delete', async (_, { id, service_profiles }) => {
          if (!service_profiles.includes(profileId))
            throw fail(
              'flavor-service-profile-binding-not-found',
              `Service Profile ${profileId.slice(0, 64)} is not associated with flavor ${id}.`,
            );
          return service_profiles.filter((one) => one !== profileId);
        });
        return { status: 204 };
      },
    }),
  ];
}

function profileIn(body: Input): string {
  const input = body.service_profile;
  const id = typeof input === 'object' && input !== null ? Reflect.get(input, 'id') : undefined;
  if (typeof id !== 'string') throw badRequest("Unable to find 'service_profile' in request body");
  return id;
}
