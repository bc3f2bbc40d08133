/** Calls the handlers of an OpenStack service directly, since a router costs more than a run. */
import type { MountableService, Route } from '#core/api';
import type { ApiServerParts } from '../../../core/api/request-pipeline.ts';
import type { VolumeCaller } from '../../../core/volume/caller.ts';
import { versionMax } from '../../../core/volume/versions.ts';

/** `line` is such as `POST /volumes`. The caller is an administrator of the project. */
export type ApiClient = <Answer = unknown>(line: string, body?: unknown) => Promise<Answer>;

export function apiClientOf(service: MountableService, projectId: string): ApiClient {
  const pipeline = service.mount('', { policies: {} } as ApiServerParts);
  const routes: Route<VolumeCaller>[] = Reflect.get(pipeline, 'service').routes;
  const credentials = { roles: ['admin'], user_id: 'user', project_id: projectId };
  const caller = { token: 'token', userId: 'user', projectId, isAdmin: true, credentials };
  return async <Answer>(line: string, body?: unknown) => {
    const [method, url = ''] = line.replace(' ', ' /v3').split(' ');
    const [path = '', query] = url.split('?');
    const parts = path.split('/');
    // A fixed segment, such as `detail`, comes before a parameter.
    const [route] = routes
      .filter((one) => one.method === method && one.path.startsWith(`/v3/${parts[2]}`))
      .filter((one) => paramsOf(one.path, parts) !== undefined)
      .toSorted((one, other) => one.path.split(':').length - other.path.split(':').length);
    if (route === undefined) throw new Error(`There is no route ${line}`);
    const reply = await route.handle({
      url,
      body,
      caller,
      method: route.method,
      params: paramsOf(route.path, parts) ?? {},
      query: new URLSearchParams(query),
      version: versionMax,
      headers: {},
      baseUrl: 'http://localhost',
      requestId: 'req',
      globalRequestId: undefined,
      remoteAddress: '127.0.0.1',
      isSecure: false,
      within: () => true,
      may: () => true,
      isDisconnected: () => false,
    });
    return reply.body as Answer;
  };
}

function paramsOf(pattern: string, parts: readonly string[]): Record<string, string> | undefined {
  const names = pattern.split('/');
  const isSame = (name: string, at: number) => name.startsWith(':') || name === parts[at];
  if (names.length !== parts.length || !names.every(isSame)) return undefined;
  return Object.fromEntries(
    names.flatMap((name, at) => (name.startsWith(':') ? [[name.slice(1), parts[at] ?? '']] : [])),
  );
}
