/** Router actions: interfaces and extra routes. */

import type { Caller, Route } from '#core/api';
import { actorOf, type Request, route } from '../../caller.ts';
import type { NetworkCore, Tx } from '../../core.ts';
import { badRequest } from '../../failures.ts';
import { type Input, readValue } from '../../model/attributes.ts';
import type { HostRoute } from '../../model/document.ts';
import type { Router } from '../../model/documents.ts';
import { enforce } from '../../model/enforcement.ts';
import { hostRoute } from '../../model/readers.ts';
import { AnyBody, emitChange, getInPath, param } from '../../model/routes.ts';
import { addInterface, type InterfaceAnswer, removeInterface } from './interfaces.ts';
import { checkRoutes, routers, routerView } from './routers.ts';

export function routerActions(core: NetworkCore): Route<Caller>[] {
  const resource = routers(core);
  const action = (
    name: string,
    run: (tx: Tx, router: Router, request: Request) => Promise<unknown>,
  ) =>
    route.put(`/v2.0/routers/:id/${name}`, {
      policy: 'any-token',
      body: AnyBody,
      handle: async (request) => {
        const actor = actorOf(request);
        const body = await core.change(
          async (tx) => {
            const { document, target } = await getInPath(core, tx, resource, request);
            enforce(actor, name, target);
            const answer = await run(tx, document, request);
            await core.touch(tx, 'router', document.id);
            await emitChange(core, tx, resource, document, actor, name);
            return answer;
          },
          `network router ${param(request, 'id')}`,
        );
        return { body };
      },
    });
  return [
    action('add_router_interface', async (tx, router, request) =>
      answerOf(
        router,
        await addInterface(core, tx, router, request.body as Input, actorOf(request)),
      ),
    ),
    action('remove_router_interface', async (tx, router, request) =>
      answerOf(router, await removeInterface(core, tx, router, request.body as Input)),
    ),
    action('add_extraroutes', (tx, router, request) =>
      changeRoutes(core, tx, router, request, (held, input) => [
        ...held.filter((one) => !input.some((other) => same(one, other))),
        ...input,
      ]),
    ),
    action('remove_extraroutes', (tx, router, request) =>
      changeRoutes(core, tx, router, request, (held, input) =>
        held.filter((one) => !input.some((other) => same(one, other))),
      ),
    ),
  ];
}

const same = (one: HostRoute, other: HostRoute) =>
  one.destination === other.destination && one.nexthop === other.nexthop;

function answerOf(router: Router, { port, subnetIds }: InterfaceAnswer) {
  return {
    id: router.id,
    tenant_id: router.project_id,
    project_id: router.project_id,
    port_id: port.id,
    network_id: port.network_id,
    subnet_id: subnetIds[0],
    subnet_ids: subnetIds,
  };
}

async function changeRoutes(
  core: NetworkCore,
  tx: Tx,
  router: Router,
  request: Request,
  next: (held: readonly HostRoute[], input: readonly HostRoute[]) => HostRoute[],
): Promise<unknown> {
  const body = (request.body as Input).router;
  const fields: unknown =
    typeof body === 'object' && body !== null ? Reflect.get(body, 'routes') : undefined;
  if (!Array.isArray(fields)) throw badRequest("Unable to find 'routes' in request body");
  const requested = fields.map((one) => readValue('routes', hostRoute, one) as HostRoute);
  const routes = next(router.routes, requested);
  await checkRoutes(core, tx, router, routes);
  return { router: routerView(core, await core.update(tx, 'router', router, { routes })) };
}
