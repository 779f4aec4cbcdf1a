// The icons. Each status has its own shape, so that no state is conveyed by colour alone.

const RING = "M8 2.25a5.75 5.75 0 1 0 0 11.5a5.75 5.75 0 1 0 0-11.5";
/** The stroked path and the filled path of each icon. */
const SHAPES = {
  ok: [`${RING}M5.5 8.2l1.8 1.8l3.2-3.8`],
  busy: [RING, "M8 4.5a3.5 3.5 0 0 1 0 7z"],
  bad: ["", "M8 1l7.6 13.5H.4zM7.2 5.6v4.6h1.6V5.6zM7.2 11.3v1.6h1.6v-1.6z"],
  idle: [`${RING}M5.5 8h5`],
  none: ["", "M8 6a2 2 0 1 0 0 4a2 2 0 1 0 0-4"],
  fault: ["", "M9.5 1L3 9h4l-1 6l7-8.5H8.7z"],
  restart: ["M13 8a5 5 0 1 1-1.6-3.7M12 1.8v3h-3"],
  play: ["", "M4.5 2.5l9 5.5l-9 5.5z"],
  pause: ["", "M4 3h3v10H4zM9 3h3v10H9z"],
  previous: ["M4 3.5v9", "M12.5 3.5L6 8l6.5 4.5z"],
  next: ["M12 3.5v9", "M3.5 3.5L10 8l-6.5 4.5z"],
  plus: ["M3.5 8h9M8 3.5v9"],
  minus: ["M3.5 8h9"],
  fit: ["M2 4v8M14 4v8M4.5 8h7M6.5 6l-2 2l2 2M9.5 6l2 2l-2 2"],
  close: ["M4 4l8 8M12 4l-8 8"],
  check: ["M3 8.5l3.5 3.5L13 4.5"],
  link: ["M6.5 9.5l3-3M7 4.5l1-1a3.1 3.1 0 0 1 4.5 4.5l-1 1M9 11.5l-1 1A3.1 3.1 0 0 1 3.5 8l1-1"],
  theme: [RING, "M8 2.25a5.75 5.75 0 0 0 0 11.5z"],
  keyboard: ["M1.5 4h13v8h-13zM5 9.7h6M4 6.7h1M7.5 6.7h1M11 6.7h1"],
  arrow: ["M2.5 8h10M9.5 5l3 3l-3 3"],
};

export function Icon({ name, label }) {
  const [stroked, filled] = SHAPES[name];
  return (
    <svg class={`icon ${name}`} viewBox="0 0 16 16" role={label && "img"} aria-label={label} aria-hidden={!label}>
      {stroked && <path d={stroked} />}
      {filled && <path d={filled} class="filled" />}
    </svg>
  );
}

export function IconButton({ icon, label, ...rest }) {
  return (
    <button class="icon-button" aria-label={label} title={label} {...rest}>
      <Icon name={icon} />
    </button>
  );
}
