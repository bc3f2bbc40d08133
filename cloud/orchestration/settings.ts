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
  configsPerProject: {
    type: 'integer',
    default: 4_096,
    min: -1,
    max: 1_000_000,
    about: 'Software configs of a project; -1 is without limit.',
  },
  deploymentsPerProject: {
    type: 'integer',
    default: 4_096,
    min: -1,
    max: 1_000_000,
    about: 'Software deployments of a project; -1 is without limit.',
  },
  resourcesPerStack: {
    type: 'integer',
    default: 1_000,
    min: -1,
    max: 1_000_000,
    about:
      'Resources of a stack, including those of its nested stacks (`max_resources_per_stack` in Heat); -1 is without limit.',
  },
  requestValuesMax: {
    type: 'integer',
    default: 2_000_000,
    min: 100_000,
    max: 100_000_000,
    about: 'Values that reading and evaluating the templates of one request may produce.',
  },
  requestBytesMax: {
    type: 'integer',
    default: 64 * 2 ** 20,
    min: 2 ** 20,
    max: 2 ** 30,
    about: 'Text that reading and evaluating the templates of one request may produce.',
  },
  requestProcessorMs: {
    type: 'integer',
    default: 1_500,
    min: 100,
    max: 600_000,
    about: 'Processor time for evaluating the templates of one request.',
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
