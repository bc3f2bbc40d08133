/** The alarm service (Aodh). */
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { openAlarms } from '../metering/alarms.ts';
import type { OpenService } from './service.ts';
import { signalsToStacks } from './signals.ts';

export const open: OpenService<'alarming'> = async (parts) => {
  const { core, data, services, context, opened } = parts;
  const { readings } = services.get('metric');
  const alarms = openAlarms(
    {
      ...core,
      endpoints: data.endpoints,
      readings,
      outgoing: outgoingGateOf(parts.folder),
      takeSignal: signalsToStacks(parts),
    },
    context,
    opened,
  );
  return {
    provides: undefined,
    apis: { '/alarming': alarms.service },
    doubtful: { alarms: alarms.doubtfulAlarms },
    startWork: async () => alarms.watch(),
  };
};
