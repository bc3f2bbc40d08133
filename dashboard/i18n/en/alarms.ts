/** English texts about alarms. */
export const alarms = {
  empty: 'No alarms yet. Create an alarm to be notified of high CPU usage on a server.',
  columns: { watches: 'Condition' },
  states: { ok: 'OK', alarm: 'In alarm', 'insufficient data': 'Insufficient data' },
  metrics: (count: number) => `${count} metrics`,
  server: 'Server',
  above: 'CPU threshold in %',
  minutes: 'Duration in minutes',
  url: 'Webhook URL',
  create: 'Create alarm',
  busy: (server: string) => `High CPU on ${server}`,
  hint: 'Optional. Without a webhook, the alarm only appears in the dashboard.',
  since: 'Since',
};
