/** Placement's range of microversions. */
export const placementMin = '1.0';
export const placementMax = '1.39';
