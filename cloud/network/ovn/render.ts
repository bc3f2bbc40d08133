/** Renders the model as OVN rows. The same model always gives the same rows. */

import { renderBalancers } from '../balancing/render-balancers.ts';
import { renderFirewalls } from '../firewalls/render-firewalls.ts';
import { renderBackplanes } from '../functions/backplane.ts';
import { renderSourceGuards } from '../tenancy/render-source-guards.ts';
import { Tenancy } from '../tenancy/tenancy.ts';
import { Desired } from './desired.ts';
import type { Model } from './model.ts';
import { renderGroups } from './render-groups.ts';
import type { RenderOptions } from './render-options.ts';
import { renderRouters } from './render-routers.ts';
import { renderSwitches } from './render-switches.ts';

export function render(model: Model, options: RenderOptions): Desired {
  const desired = new Desired();
  const tenancy = new Tenancy(model);
  renderSwitches(desired, model, options);
  renderGroups(desired, model, tenancy);
  renderRouters(desired, model, { ...options, tenancy });
  renderSourceGuards(desired, model, tenancy);
  renderBalancers(desired, model, options.selections ?? {});
  renderBackplanes(desired, model);
  renderFirewalls(desired, model, tenancy);
  return desired;
}
