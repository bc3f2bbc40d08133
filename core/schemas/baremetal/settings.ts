/** Settings of the bare-metal service. */
import { declareSettings, type SettingsOf } from '#common';

export const bareMetalSettings = declareSettings({
  callbackTimeoutS: {
    type: 'integer',
    default: 1800,
    min: 1,
    max: 86_400,
    about:
      'How long a node may take to boot the deploy ramdisk, or stay silent in it, before its inspection, deployment or cleaning fails.',
  },
  syncSeconds: {
    type: 'integer',
    default: 60,
    min: 1,
    max: 3600,
    about: 'Interval at which the power state of each node is read and its ports are reconnected.',
  },
});

export type BareMetalSettings = SettingsOf<typeof bareMetalSettings>;
