/** Identifies a container in rows that refer to it. */

export interface ContainerName {
  readonly account: string;
  readonly name: string;
}
