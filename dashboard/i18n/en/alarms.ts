/** What is said about alarms, in English. */

export const alarms = {
  title: 'Alarms',
  empty: 'Nothing is watched yet.',
  columns: { name: 'Name', watches: 'Watches', state: 'State' },
  states: { ok: 'calm', alarm: 'alarm', 'insufficient data': 'no measures yet' },
  off: 'off',
  metrics: (count: number) => `${count} metrics`,
  turnOff: 'Off',
  turnOn: 'On',
  switchOff: (name: string) => `Switch the alarm ${name} off`,
  switchOn: (name: string) => `Switch the alarm ${name} on`,
  delete: (name: string) => `Delete the alarm ${name}`,
  new: 'Watch a server',
  server: 'Server',
  above: 'Busy above, in %',
  minutes: 'For so many minutes',
  url: 'Address that is told',
  create: 'Watch',
  busy: (server: string) => `${server} is busy`,
  hint: 'Without an address, the state is shown here and nobody is told. `openstack alarm create` watches anything else.',
};
