/** `/volumes/{id}/snapshot-schedule`, an extension. */
import Type from 'typebox';
import { isFailure } from '#common';
import { closedObject, type Route } from '#core/api';
import { callerOf, parameter, type Request, scoped, type VolumeCaller } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import { volumeFailure } from '../failures.ts';
import { targetOf, visibleRow } from '../rows.ts';
import { parseSchedule, type Schedule } from '../schedules/schedule.ts';
import { findSchedule, setSchedule } from '../schedules/schedule-rows.ts';

const body = closedObject({ schedule: closedObject({ keep: Type.String({ maxLength: 100 }) }) });

export function scheduleRoutes(core: VolumeCore): Route<VolumeCaller>[] {
  const path = '/volumes/:volume_id/snapshot-schedule';
  const target = targetOf(core.db, 'volume', 'volume_id');
  const theVolume = (request: Request) =>
    visibleRow(core.db, request, 'volume', parameter(request, 'volume_id'));
  const reply = async (id: string) => ({
    body: { schedule: (await findSchedule(core, id)) ?? null },
  });
  return [
    ...scoped.get(path, {
      policy: 'volume:get',
      target,
      handle: async (request) => reply((await theVolume(request)).id),
    }),
    ...scoped.put(path, {
      policy: 'volume:create_snapshot',
      target,
      body,
      handle: async (request) => {
        const { id } = await theVolume(request);
        const schedule = parsed(request.body.schedule.keep);
        await setSchedule(core, id, { schedule, userId: callerOf(request).userId });
        return await reply(id);
      },
    }),
  ];
}

function parsed(text: string): Schedule | undefined {
  try {
    return parseSchedule(text);
  } catch (error) {
    if (!isFailure(error, 'invalid')) throw error;
    throw volumeFailure('invalid-input', { why: `${error.sentence}.` }, error);
  }
}
