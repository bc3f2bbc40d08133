/** Decorative icons. `styles/icons.json` maps these names to Lucide's. */
import type icons from '../styles/icons.json';
export type IconName = keyof typeof icons;

export const Icon = ({ name }: { readonly name: IconName }) => (
  <span class={`icon i-${name}`} aria-hidden="true" />
);
