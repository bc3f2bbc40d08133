/** API coverage of the alarm service (Aodh). */
import type { AlarmCaller } from '../../cloud/alarm/caller.ts';
import type { Route } from '../../core/api/index.ts';

export function alarmRows(routes: readonly Route<AlarmCaller>[]): string[][] {
  const works = routes
    .map(({ method, path, policy }) => [`\`${method} ${path}\``, 'works', `\`${policy}\``])
    .sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
  return [
    ...works,
    ['Types `prometheus`, `loadbalancer_member_health`', 'refused', '501'],
    ['Filters by regular expression (`=~`)', 'refused', '501'],
    ['Actions `trust+zaqar`, `test`', 'refused', '400'],
  ];
}
