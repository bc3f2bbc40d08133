/** The load balancer service (Octavia). */
import { createBalancers } from '#cloud/balancer';
import { authenticatorFor } from '#core/identity';
import type { OpenService } from './service.ts';

export const open: OpenService<'load-balancer'> = async ({ core, services, context, opened }) => {
  const { state, quotas, events, identity, ask } = core;
  const balancers = createBalancers({
    state,
    quotas,
    ask,
    networks: services.get('network').networks,
    cipher: () => services.get('key-manager').cipher,
    emit: (tx, event) => events.emit(tx, event),
    settings: context.settings.balancer,
    clock: context.clock,
    random: context.random,
    log: context.log.child({ room: 'balancer' }),
    observers: context.observers,
    authenticate: authenticatorFor(identity, 'load-balancer'),
  });
  opened.defer(() => balancers.close());
  return { provides: undefined, apis: { '/load-balancer': balancers.service } };
};
