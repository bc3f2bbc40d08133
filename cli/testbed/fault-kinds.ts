/** The faults of a storm, as `--faults` names them. */
export const faultKinds = [
  'kill',
  'pause',
  'isolate',
  'cut',
  'cut-one-way',
  'delay',
  'delay-clients',
  'clock-ahead',
  'clock-behind',
  'clock-at-boot',
  'rollback',
] as const;

export type FaultKind = (typeof faultKinds)[number];
