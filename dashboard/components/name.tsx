/** User-chosen names, truncated to one line and isolated from the surrounding text direction. */

import { Icon, type IconName } from './icon.tsx';

export const Name = ({ of }: { readonly of: string }) => (
  <bdi class="name" title={of}>
    {of}
  </bdi>
);

interface ResourceNameProps {
  readonly of: string;
  readonly icon: IconName;
  readonly href?: string;
}

export function ResourceName({ of, icon, href }: ResourceNameProps) {
  const content = (
    <>
      <Icon name={icon} />
      <Name of={of} />
    </>
  );
  return href === undefined ? (
    <span class="resource">{content}</span>
  ) : (
    <a class="resource" href={href}>
      {content}
    </a>
  );
}

export interface OptionallyNamed {
  readonly id: string;
  readonly name?: string | null;
}

export const displayName = ({ id, name }: OptionallyNamed): string => name || id;
