/**
 * Containers have no ids, and a PUT also succeeds on an existing one. Each stack therefore marks
 * the containers that it uses, in their metadata:
 *
 * 1. The request that creates a container marks it `created`. An existing one is marked `used`.
 * 2. A stack deletes a container only if its own mark is `created`, and no other stack has a mark.
 * 3. Otherwise it removes its mark, and restores the headers that it overwrote.
 */
import { textMapIn, textOf } from '../../template/value.ts';
import { actionFailure, resourceNotFoundFailure, whileInUse } from '../entity.ts';
import { done, type Progress, type Resource, waiting } from '../type.ts';
import { callSwift, type Headers, listVersions, purgeSome, showContainer } from './swift.ts';

const markPrefix = 'x-container-meta-pileus-stack-';
const markOf = ({ stack }: Resource): string => `${markPrefix}${stack.id}`;

export const sharersOf = (resource: Resource, container: string) =>
  resource.othersWith(container).filter(({ type }) => /^(OS::Swift|AWS::S3)::/.test(type));

/** An empty value removes a header. */
const valuesIn = (headers: Headers, names: readonly string[]): Headers =>
  Object.fromEntries(names.map((name) => [name, headers[name] ?? '']));

/** The original headers that this stack's resources have overwritten. The oldest value wins. */
const overwritten = (resource: Resource, container: string): Headers =>
  Object.assign(
    {},
    ...[resource, ...sharersOf(resource, container)].map(({ data }) => textMapIn(data.overwritten)),
  );

export async function claim(
  resource: Resource,
  container: string,
  desired: Headers,
): Promise<Progress> {
  const mark = markOf(resource);
  const present = (await showContainer(resource, container))?.headers;
  const former = overwritten(resource, container);
  if (resource.data.overwritten === undefined) {
    const originals = { ...valuesIn(present ?? {}, Object.keys(desired)), ...former };
    return waiting({ physicalId: container, data: { overwritten: originals, mark } });
  }
  const role = present === undefined ? 'created' : (present[mark] ?? 'used');
  const headers = { ...former, ...desired, [mark]: role };
  const answer = await callSwift(resource, { method: 'PUT', container, headers });
  // Another client created it between the two requests.
  if (present === undefined && answer?.status !== 201)
    await callSwift(resource, { method: 'POST', container, headers: { [mark]: 'used' } });
  return done({ data: { overwritten: former } });
}

/** Takes over the mark of the stack that abandoned the container. Without one, it is `used`. */
export async function adoptContainer(resource: Resource): Promise<Progress> {
  const container = resource.physicalId ?? '';
  const present = (await showContainer(resource, container))?.headers;
  if (present === undefined) throw resourceNotFoundFailure('container');
  const mark = markOf(resource);
  const adoptedMark = textOf(resource.data.mark ?? '');
  const former = adoptedMark.startsWith(markPrefix) ? adoptedMark : mark;
  const headers = { [former]: '', [mark]: present[mark] ?? present[former] ?? 'used' };
  await callSwift(resource, { method: 'POST', container, headers });
  return done({ data: { mark } });
}

export interface Release {
  readonly purges: boolean;
  readonly remedy: string;
}

export async function release(resource: Resource, { purges, remedy }: Release): Promise<Progress> {
  const container = resource.physicalId;
  const shown = container === undefined ? undefined : await showContainer(resource, container);
  const mark = markOf(resource);
  if (container === undefined || shown?.headers[mark] === undefined) return done();
  // Only the stack's last resource for this container releases it.
  if (sharersOf(resource, container).some(({ isDeleting }) => !isDeleting)) return done();
  const marks = Object.keys(shown.headers).filter((name) => name.startsWith(markPrefix));
  if (shown.headers[mark] !== 'created' || marks.length > 1) {
    const headers = { ...overwritten(resource, container), [mark]: '' };
    await callSwift(resource, { method: 'POST', container, headers });
    return done();
  }
  if (!purges && (await listVersions(resource, container, 1)).length > 0) {
    const why = `The container ${container} is not empty, and was not deleted. ${remedy}`;
    throw actionFailure('not-supported', why);
  }
  const count = purges ? await purgeSome(resource, container, shown) : 0;
  if (count > 0)
    return waiting({ progress: { purged: Number(resource.progress.purged ?? 0) + count } });
  try {
    await callSwift(resource, { method: 'DELETE', container });
    return done();
  } catch (error) {
    return whileInUse(error, resource);
  }
}
