/** The volumes in a guest's XML, as libvirt prints it: one element on each line. */

const disksIn = (xml: string): string[] => xml.match(/^ *<disk .*?<\/disk>\n/gms) ?? [];

/** An export's name begins with its volume's ID. */
export const volumesIn = (xml: string): string[] =>
  disksIn(xml).flatMap(
    (disk) => /protocol='nbd' name='([0-9a-f-]{32,36})[.']/.exec(disk)?.[1] ?? [],
  );
