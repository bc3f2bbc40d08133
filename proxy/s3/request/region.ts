/** The region name of this endpoint. */

const unnamed = 'us-east-1';

export function regionName(setting: string): string {
  return setting === '' ? unnamed : setting;
}

/** GetBucketLocation returns an empty name for us-east-1. */
export function locationConstraint(setting: string): string {
  const region = regionName(setting);
  return region === unnamed ? '' : region;
}
