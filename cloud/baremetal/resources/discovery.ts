/** Versions, the driver, and the parts of Ironic that are not implemented. */
import { type Method, missing, parameter } from '#core/api';
import { bareMetalFailure } from '../failures.ts';
import { driverProperties, interfaces } from '../node-fields.ts';
import { linksTo, type Request, type Routes, route } from './requests.ts';

/** Before 1.11 a new node was available without cleaning. */
export const versions = {
  service: 'baremetal',
  min: '1.11',
  max: '1.51',
  olderHeaders: ['X-OpenStack-Ironic-API-Version'],
};

const versionOf = (request: Request) => ({
  id: 'v1',
  status: 'CURRENT',
  min_version: versions.min,
  version: versions.max,
  links: linksTo(request, ''),
});

const driverView = (request: Request) => ({
  name: 'redfish',
  type: 'dynamic',
  hosts: [new URL(request.baseUrl).hostname],
  links: linksTo(request, 'drivers/redfish'),
  ...Object.fromEntries(
    Object.entries(interfaces).flatMap(([name, values]) => [
      [`default_${name}_interface`, values[0]],
      [`enabled_${name}_interfaces`, values],
    ]),
  ),
});

function ofDriver(request: Request, body: object) {
  if (parameter(request, 'driver') === 'redfish') return { body };
  throw missing('The driver could not be found. The only driver is redfish.');
}

export const discoveryRoutes = (): Routes => [
  route.get('/', {
    policy: 'public',
    handle: (request) => ({
      body: {
        name: 'OpenStack Ironic API',
        default_version: versionOf(request),
        versions: [versionOf(request)],
      },
    }),
  }),
  route.get('/v1', {
    policy: 'public',
    handle: (request) => ({
      body: { id: 'v1', version: versionOf(request), links: linksTo(request, '') },
    }),
  }),
  route.get('/v1/drivers', {
    policy: 'baremetal:driver:get',
    handle: (request) => ({
      body: { drivers: request.query.get('type') === 'classic' ? [] : [driverView(request)] },
    }),
  }),
  route.get('/v1/drivers/:driver', {
    policy: 'baremetal:driver:get',
    handle: (request) => ofDriver(request, driverView(request)),
  }),
  route.get('/v1/drivers/:driver/properties', {
    policy: 'baremetal:driver:get_properties',
    handle: (request) => ofDriver(request, driverProperties),
  }),
];

const absent: readonly (readonly [path: string, ...Method[]])[] = [
  ['allocations', 'GET', 'POST'],
  ['chassis', 'GET', 'POST'],
  ['conductors', 'GET'],
  ['deploy_templates', 'GET', 'POST'],
  ['portgroups', 'GET', 'POST'],
  ['volume/connectors', 'GET', 'POST'],
  ['volume/targets', 'GET', 'POST'],
  ['nodes/:node/bios', 'GET'],
  ['nodes/:node/history', 'GET'],
  ['nodes/:node/states/boot_mode', 'PUT'],
  ['nodes/:node/states/console', 'GET', 'PUT'],
  ['nodes/:node/states/raid', 'PUT'],
  ['nodes/:node/states/secure_boot', 'PUT'],
  ['nodes/:node/vendor_passthru/:method', 'GET', 'POST'],
];

export const absentRoutes = (): Routes =>
  absent.flatMap(([path, ...methods]) =>
    methods.map((method) =>
      route({
        method,
        path: `/v1/${path}`,
        policy: 'any-token',
        handle: () => {
          throw bareMetalFailure(
            'not-implemented',
            `/v1/${path} is not implemented. See docs/api-coverage.md.`,
          );
        },
      }),
    ),
  );
