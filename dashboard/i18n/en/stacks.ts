/** What is said about stacks, in English. */

export const stacks = {
  title: 'Stacks',
  empty:
    'There are no stacks in this project yet. A template says what there shall be, and a stack makes it.',
  name: 'Name',
  state: 'State',
  changed: 'Changed',
  create: 'Create stack',
  notThere: 'There is no such stack in this project. It may have been deleted.',
  description: 'Description',
  wayOn: 'A change goes on where it stopped. What is there can be deleted, too.',
  change: 'Change',
  changeIt: (name: string) => `Change ${name}`,
  actions: {
    cancel_update: 'Back to what it was',
    suspend: 'Suspend',
    resume: 'Resume',
    check: 'Check',
  },
  deleteWhy: (count: number): string =>
    count === 0 ? 'Nothing else goes with it.' : 'Nothing brings back what goes with it:',
  resources: 'Resources',
  nothing: 'Nothing is there yet.',
  choose:
    'What stands further left is needed by what stands further right. Choose one to read more.',
  resource: ({ id, type, needs }: StackResource) =>
    `${id}, ${type}${needs.length === 0 ? '' : `, needs ${needs.join(', ')}`}`,
  type: 'Type',
  id: 'Id',
  needs: 'Needs',
  outputs: 'Outputs',
  noOutputs: 'The template names none.',
  notYet: 'not known yet',
  parameters: 'Parameters',
  events: 'What has happened',
  template: 'Template: paste it here, or drop it with the files that it reads',
  files: 'or choose them',
  notText: (name: string) => `${name} is not UTF-8 or UTF-16 text. Save it as UTF-8.`,
  effects: {
    create: 'new:',
    update: 'changes in place:',
    replace: 'is made anew:',
    delete: 'goes:',
  },
  noChange: 'Nothing would change.',
  knownLater: 'known when it is there',
  losesData: 'Loses data',
  mayLoseData: 'May lose data',
  restorable: 'can be restored for a limited time',
  notRestorable: 'cannot be restored',
  needsNew: 'only a new one can have it',
  states: {
    INIT_COMPLETE: 'waiting for others',
    CREATE_IN_PROGRESS: 'being made',
    CREATE_COMPLETE: 'ready',
    CREATE_FAILED: 'could not be made',
    UPDATE_IN_PROGRESS: 'changing',
    UPDATE_COMPLETE: 'ready',
    UPDATE_FAILED: 'could not be changed',
    DELETE_IN_PROGRESS: 'going',
    DELETE_COMPLETE: 'gone',
    DELETE_FAILED: 'could not be deleted',
    ROLLBACK_IN_PROGRESS: 'going back',
    ROLLBACK_COMPLETE: 'back as it was',
    ROLLBACK_FAILED: 'could not go back',
    SUSPEND_IN_PROGRESS: 'being suspended',
    SUSPEND_COMPLETE: 'suspended',
    SUSPEND_FAILED: 'could not be suspended',
    RESUME_IN_PROGRESS: 'resuming',
    RESUME_COMPLETE: 'ready',
    RESUME_FAILED: 'could not resume',
    CHECK_IN_PROGRESS: 'being checked',
    CHECK_COMPLETE: 'ready, as checked',
    CHECK_FAILED: 'not as it shall be',
    SIGNAL_COMPLETE: 'told by a signal',
  } as Readonly<Record<string, string>>,
};

interface StackResource {
  readonly id: string;
  readonly type: string;
  readonly needs: readonly string[];
}
