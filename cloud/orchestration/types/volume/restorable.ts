/** Deleted volumes that can still be restored keep their volume type in use. */
import { at, mapsIn } from '../../template/value.ts';
import type { Value } from '../../template/value-types.ts';
import type { Resource } from '../type.ts';

const volumes = { service: 'volume', version: 'volume 3.63', method: 'GET' } as const;

/** Whether such volumes, and no others of the project, have this type. */
export async function hasOnlyRestorable(resource: Resource, typeId: string): Promise<boolean> {
  const isUsed = async (query: string): Promise<boolean> => {
    for (let marker = ''; ;) {
      const answer = await resource.request({
        ...volumes,
        path: `/volumes/detail?${query}${marker}`,
      });
      const listed: Value | undefined = answer && at(answer, 'volumes');
      const page = mapsIn(listed);
      if (page.some((one) => one.volume_type_id === typeId)) return true;
      if (answer?.volumes_links === undefined) return false;
      marker = `&marker=${page.at(-1)?.id}`;
    }
  };
  return (await isUsed('status=deleted')) && !(await isUsed('limit=1000'));
}
