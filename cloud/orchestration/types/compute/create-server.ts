/**
 * A server is created and waited for. One that ends in error is deleted and created again, as a host may have been full or lost for a moment: its network
 * ports are free again only when it has gone.
 */
import { at, isMap, textOf, type ValueMap } from '../../template/value.ts';
import { done, type Progress, type Resource, waiting } from '../type.ts';
import { compute, failed, isReady, serverOf } from './find-server.ts';
import { spareVolumes } from './remove-server.ts';
import { serverRequest } from './server-request.ts';
import { takeOverPorts } from './take-over-ports.ts';

/** Before each further try. */
const pausesMs = [1_000, 4_000, 16_000, 64_000];

export async function createServer(thing: Resource): Promise<Progress> {
  const { physicalId: id, progress } = thing;
  const tries = Number(at(progress, 'tries') ?? 0);
  if (id === undefined) return await make(thing, tries);
  const server = await serverOf(thing, id);
  const isGone = server === undefined || at(server, 'status') === 'DELETED';
  if (at(progress, 'isLost') === true) {
    const isEarly = thing.nowMs < Number(at(progress, 'againAtMs'));
    return isGone && !isEarly ? await make(thing, tries) : waiting();
  }
  if (!isGone && at(server, 'status') !== 'ERROR')
    return isReady(server, ['ACTIVE']) ? done() : waiting();
  const pauseMs = pausesMs[tries];
  if (pauseMs === undefined) throw failed(server ?? {});
  if (!isGone) {
    await spareVolumes(thing, id);
    await thing.ask({ ...compute, method: 'DELETE', path: `/servers/${id}` });
  }
  return waiting({
    progress: { isLost: true, tries: tries + 1, againAtMs: thing.nowMs + pauseMs },
  });
}

async function make(thing: Resource, tries: number): Promise<Progress> {
  if (!(await takeOverPorts(thing))) return waiting();
  const { body, version } = await serverRequest(thing);
  const answer = await thing.ask({
    ...compute,
    method: 'POST',
    path: '/servers',
    version,
    body,
    ...(tries === 0 ? {} : { step: `again-${tries}` }),
  });
  const made: ValueMap[string] | undefined = answer && at(answer, 'server');
  const physicalId = textOf((isMap(made) ? at(made, 'id') : undefined) ?? '');
  return waiting({ physicalId, progress: { isLost: false } });
}
