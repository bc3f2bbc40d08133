/** The compute API's range of microversions. */
export const versionMin = '2.1';
export const versionMax = '2.93';
