/**
 * Creates a server and waits for it. A server in ERROR is deleted and created again, as a host may
 * have been briefly full or down. Its ports are free only once it is deleted.
 */
import { at, mapAt, textOf } from '../../template/value.ts';
import { done, type Progress, type Resource, waiting } from '../type.ts';
import { compute, isReady, serverInError, serverOf } from './find-server.ts';
import { preserveVolumes } from './remove-server.ts';
import { serverRequest } from './server-request.ts';
import { takeOverPorts } from './take-over-ports.ts';

const pausesMs = [1_000, 4_000, 16_000, 64_000];

export async function createServer(resource: Resource): Promise<Progress> {
  const { physicalId: id, progress } = resource;
  const tries = Number(at(progress, 'tries') ?? 0);
  if (id === undefined) return await make(resource, tries);
  const server = await serverOf(resource, id);
  const isGone = server === undefined || at(server, 'status') === 'DELETED';
  if (at(progress, 'isLost') === true) {
    const isEarly = resource.nowMs < Number(at(progress, 'againAtMs'));
    return isGone && !isEarly ? await make(resource, tries) : waiting();
  }
  if (!isGone && at(server, 'status') !== 'ERROR')
    return isReady(server, ['ACTIVE']) ? done() : waiting();
  const pauseMs = pausesMs[tries];
  if (pauseMs === undefined) throw serverInError(server ?? {});
  if (!isGone) {
    await preserveVolumes(resource, id);
    await resource.delete('compute', `/servers/${id}`);
  }
  return waiting({
    progress: { isLost: true, tries: tries + 1, againAtMs: resource.nowMs + pauseMs },
  });
}

async function make(resource: Resource, tries: number): Promise<Progress> {
  if (!(await takeOverPorts(resource))) return waiting();
  const { body, version } = await serverRequest(resource);
  const answer = await resource.request({
    ...compute,
    method: 'POST',
    path: '/servers',
    version,
    body,
    ...(tries === 0 ? {} : { step: `again-${tries}` }),
  });
  const physicalId = textOf(mapAt(answer, 'server')?.id ?? '');
  return waiting({ physicalId, progress: { isLost: false } });
}
