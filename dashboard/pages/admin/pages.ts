/** The administration pages, which are loaded together. */
export { Audit } from './audit.tsx';
export { BareMetal } from './bare-metal.tsx';
export { Flavors } from './flavors.tsx';
export { Projects } from './projects.tsx';
export { Users } from './users.tsx';
