import { declareSettings, type SettingsOf } from '#common';

export const balancerSettings = declareSettings({
  balancersPerProject: {
    type: 'integer',
    default: 20,
    min: -1,
    max: 1_000_000,
    about: 'Default quota of load balancers per project; -1 is unlimited.',
  },
});

export type BalancerSettings = SettingsOf<typeof balancerSettings>;
