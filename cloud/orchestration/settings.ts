/** Settings of the orchestration service. */
import { declareSettings, type SettingsOf } from '#common';

export const orchestrationSettings = declareSettings({
  stacksPerProject: {
    type: 'integer',
    default: 512,
    min: -1,
    max: 1_000_000,
    about: 'Stacks of a project, those of resources not counted; -1 is without limit.',
  },
  depthMax: {
    type: 'integer',
    default: 5,
    min: 1,
    max: 20,
    about: 'How deep stacks may lie within one another.',
  },
  eventsPerStack: {
    type: 'integer',
    default: 1_000,
    min: 10,
    max: 100_000,
    about: 'Events that are kept of a stack.',
  },
  timeoutMins: {
    type: 'integer',
    default: 60,
    min: 1,
    max: 10_080,
    about: 'How long a change of a stack may take when its owner does not say.',
  },
  restorableMs: {
    type: 'integer',
    default: 86_400_000,
    min: 0,
    max: 2_592_000_000,
    about:
      'How long servers and volumes that an update replaces or removes, and the disks that it rebuilds, can be restored; 0 keeps none.',
  },
  templateHosts: {
    type: 'text',
    default: '',
    about:
      'Hosts that `template_url` may name beside the object store of this cloud (comma-separated); `*` is any with a public address.',
  },
  deletedKeepDays: {
    type: 'integer',
    default: 14,
    min: 0,
    max: 3_650,
    about: 'Days that a deleted stack can still be shown.',
  },
});

export type OrchestrationSettings = SettingsOf<typeof orchestrationSettings>;
