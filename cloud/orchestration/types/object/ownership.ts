/**
 * Containers have no ids, and a PUT also succeeds on one that exists. So each stack that uses a container marks it, in its metadata:
 *
 *  1. The request that creates a container marks it `created`. A container that was there before is marked `used`.
 *  2. A stack deletes a container only if it finds its own mark `created` there, and no mark of another stack.
 *  3. From any other container it removes its mark, and puts back the headers that it overwrote.
 */
import { Failure } from '#common';
import { textOf } from '../../template/value.ts';
import { gone, whileInUse } from '../entity.ts';
import { done, type Progress, type Resource, waiting } from '../type.ts';
import {
  askSwift,
  type Headers,
  headersIn,
  listVersions,
  purgeSome,
  showContainer,
} from './swift.ts';

const markPrefix = 'x-container-meta-pileus-stack-';
const markOf = ({ stack }: Resource): string => `${markPrefix}${stack.id}`;

/** The stack's other resources for the same container. */
export const sharersOf = (thing: Resource, container: string) =>
  thing.othersWith(container).filter(({ type }) => /^(OS::Swift|AWS::S3)::/.test(type));

/** An empty value removes a header. */
const valuesIn = (headers: Headers, names: readonly string[]): Headers =>
  Object.fromEntries(names.map((name) => [name, headers[name] ?? '']));

/** What the resources of this stack have overwritten on the container; the oldest value counts. */
const overwritten = (thing: Resource, container: string): Headers =>
  Object.assign(
    {},
    ...[thing, ...sharersOf(thing, container)].map(({ data }) => headersIn(data.overwritten)),
  );

/** Creates the container or uses the existing one, and gives it these headers. */
export async function claim(
  thing: Resource,
  container: string,
  wanted: Headers,
): Promise<Progress> {
  const mark = markOf(thing);
  const present = (await showContainer(thing, container))?.headers;
  const former = overwritten(thing, container);
  if (thing.data.overwritten === undefined) {
    const found = { ...valuesIn(present ?? {}, Object.keys(wanted)), ...former };
    return waiting({ physicalId: container, data: { overwritten: found, mark } });
  }
  const role = present === undefined ? 'created' : (present[mark] ?? 'used');
  const headers = { ...former, ...wanted, [mark]: role };
  const answer = await askSwift(thing, { method: 'PUT', container, headers });
  // Another client created it between the two requests.
  if (present === undefined && answer?.status !== 201)
    await askSwift(thing, { method: 'POST', container, headers: { [mark]: 'used' } });
  return done({ data: { overwritten: former } });
}

/** The mark of the stack that abandoned the container passes to this one. One that is adopted by its name alone is only used. */
export async function adoptContainer(thing: Resource): Promise<Progress> {
  const container = thing.physicalId ?? '';
  const present = (await showContainer(thing, container))?.headers;
  if (present === undefined) throw gone('container');
  const mark = markOf(thing);
  const given = textOf(thing.data.mark ?? '');
  const former = given.startsWith(markPrefix) ? given : mark;
  const headers = { [former]: '', [mark]: present[mark] ?? present[former] ?? 'used' };
  await askSwift(thing, { method: 'POST', container, headers });
  return done({ data: { mark } });
}

export interface Release {
  /** Whether its objects are deleted. */
  readonly purges: boolean;
  /** What the user can do about a container that is not empty. */
  readonly remedy: string;
}

export async function release(thing: Resource, { purges, remedy }: Release): Promise<Progress> {
  const container = thing.physicalId;
  const shown = container === undefined ? undefined : await showContainer(thing, container);
  const mark = markOf(thing);
  if (container === undefined || shown?.headers[mark] === undefined) return done();
  // The last of the stack's resources for this container decides.
  if (sharersOf(thing, container).some(({ isGoing }) => !isGoing)) return done();
  const marks = Object.keys(shown.headers).filter((name) => name.startsWith(markPrefix));
  if (shown.headers[mark] !== 'created' || marks.length > 1) {
    const headers = { ...overwritten(thing, container), [mark]: '' };
    await askSwift(thing, { method: 'POST', container, headers });
    return done();
  }
  if (!purges && (await listVersions(thing, container, 1)).length > 0) {
    const why = `The container ${container} is not empty, and was not deleted. ${remedy}`;
    throw new Failure('invalid', 'not-supported', why, { worded: true });
  }
  const count = purges ? await purgeSome(thing, container, shown) : 0;
  if (count > 0)
    return waiting({ progress: { purged: Number(thing.progress.purged ?? 0) + count } });
  try {
    await askSwift(thing, { method: 'DELETE', container });
    return done();
  } catch (error) {
    return whileInUse(error, thing);
  }
}
