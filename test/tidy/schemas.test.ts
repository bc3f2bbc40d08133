/** Compiles every request schema, which the server does only on first use. */

import { expect, test } from 'vitest';
import { alarmApiRoutes } from '../../cloud/alarm/service.ts';
import { balancerApiRoutes } from '../../cloud/balancer/service.ts';
import { billingApiRoutes } from '../../cloud/billing/service.ts';
import { imageApiRoutes } from '../../cloud/image/service.ts';
import { meteringApiRoutes } from '../../cloud/metering/service.ts';
import { stackApiRoutes } from '../../cloud/orchestration/service.ts';
import { compileSchema } from '../../core/api/index.ts';
import { identityRoutes } from '../../core/identity/service.ts';
import { secretApiRoutes } from '../../core/secret/service.ts';
import { volumeApiRoutes } from '../../core/volume/service.ts';
import { universalStub } from '../coverage/render.ts';

test('every schema of every route compiles', () => {
  const routes = [
    ...identityRoutes(universalStub()),
    ...imageApiRoutes(universalStub()),
    ...volumeApiRoutes(universalStub()),
    ...secretApiRoutes(universalStub()),
    ...stackApiRoutes(universalStub()),
    ...meteringApiRoutes(universalStub()),
    ...billingApiRoutes(universalStub()),
    ...alarmApiRoutes(universalStub()),
    ...balancerApiRoutes(universalStub()),
  ];
  const bodies = routes.flatMap(({ method, path, schema }) =>
    schema === undefined ? [] : [{ place: `${method} ${path}`, schema }],
  );
  expect(bodies.length).toBeGreaterThan(50);
  const broken = bodies.filter(({ schema }) => {
    try {
      compileSchema(schema)(null);
      return false;
    } catch {
      return true;
    }
  });
  expect(broken.map(({ place }) => place)).toEqual([]);
});
