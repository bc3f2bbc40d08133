/** Types for the parts of noVNC that the dashboard uses. The package has no types. */
declare module '@novnc/novnc' {
  class RFB extends EventTarget {
    constructor(place: HTMLElement, address: string);
    scaleViewport: boolean;
    focus(): void;
    disconnect(): void;
    sendCtrlAltDel(): void;
  }

  // biome-ignore lint/style/noDefaultExport: that is how the package has it.
  export { RFB as default };
}
