/** Settings of the orchestration service. */

import { declareSettings, type SettingsOf } from '#common';
import { hosts } from '#common/setting-parsers';

export const orchestrationSettings = declareSettings({
  stacksPerProject: {
    type: 'integer',
    default: 512,
    min: -1,
    max: 1_000_000,
    about: 'Maximum stacks per project, excluding nested stacks; -1 is unlimited.',
  },
  configsPerProject: {
    type: 'integer',
    default: 4_096,
    min: -1,
    max: 1_000_000,
    about: 'Maximum software configs per project; -1 is unlimited.',
  },
  deploymentsPerProject: {
    type: 'integer',
    default: 4_096,
    min: -1,
    max: 1_000_000,
    about: 'Maximum software deployments per project; -1 is unlimited.',
  },
  resourcesPerStack: {
    type: 'integer',
    default: 1_000,
    min: -1,
    max: 1_000_000,
    about:
      'Maximum resources per stack, including its nested stacks (`max_resources_per_stack` in Heat); -1 is unlimited.',
  },
  requestValuesMax: {
    type: 'integer',
    default: 2_000_000,
    min: 100_000,
    max: 100_000_000,
    about:
      'Maximum number of values produced by parsing and evaluating the templates of one request.',
  },
  requestBytesMax: {
    type: 'integer',
    default: 64 * 2 ** 20,
    min: 2 ** 20,
    max: 2 ** 30,
    about:
      'Maximum size of the text produced by parsing and evaluating the templates of one request.',
  },
  requestProcessorMs: {
    type: 'integer',
    default: 1_500,
    min: 100,
    max: 600_000,
    about: 'Maximum CPU time for evaluating the templates of one request.',
  },
  depthMax: {
    type: 'integer',
    default: 5,
    min: 1,
    max: 20,
    about: 'Maximum depth of nested stacks.',
  },
  eventsPerStack: {
    type: 'integer',
    default: 1_000,
    min: 10,
    max: 100_000,
    about: 'Number of events retained per stack.',
  },
  timeoutMins: {
    type: 'integer',
    default: 60,
    min: 1,
    max: 10_080,
    about: 'Default timeout of a stack operation.',
  },
  restorableMs: {
    type: 'integer',
    default: 86_400_000,
    min: 0,
    max: 2_592_000_000,
    about:
      'Retention of the servers, volumes and root disks that a stack update replaces, removes or rebuilds; 0 deletes them at once.',
  },
  templateHosts: {
    type: 'text',
    default: '',
    parse: hosts,
    about:
      'Hosts that `template_url` may name besides the object store of this cloud, separated by commas; `*` allows any public address.',
  },
  deletedKeepDays: {
    type: 'integer',
    default: 14,
    min: 0,
    max: 3_650,
    about: 'Days for which a deleted stack can still be shown.',
  },
});

export type OrchestrationSettings = SettingsOf<typeof orchestrationSettings>;
