/** The order in which networks are listed and offered. */

interface Ordered {
  readonly name: string;
  readonly 'router:external': boolean;
  readonly is_default?: boolean;
}

const rankOf = (network: Ordered) =>
  network['router:external'] ? (network.is_default ? 1 : 2) : 0;

/** Forms take the first external network, and any project can offer its own as external. */
export const compareNetworks = (a: Ordered, b: Ordered): number =>
  rankOf(a) - rankOf(b) || a.name.localeCompare(b.name);
