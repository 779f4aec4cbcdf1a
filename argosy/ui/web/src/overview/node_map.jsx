// Many nodes as a map: a tile for each node, a mark for each pod. A canvas, as 10,000 elements would not keep up.

import { useLayoutEffect, useState } from "preact/hooks";
import { usePage } from "../model/place.js";
import { count, status } from "../model/words.js";
import { useMedia, useWidth } from "../parts/measure.js";
import { unwellFirst } from "../parts/section.jsx";

const PADDING = 2;
const GAP = 2;
/** Pods in a row of a tile, at most. */
const MAX_SIDE = 11;

export function NodeMap({ tiles }) {
  const { moment, go, chosen } = usePage();
  const [canvas, width] = useWidth();
  const [pointed, setPointed] = useState(null);
  const [theme, setTheme] = useState();
  const isDark = useMedia("(prefers-color-scheme: dark)");
  const grid = gridOf(tiles, width, moment.story);

  useLayoutEffect(() => {
    addEventListener("themechange", setTheme);
    return () => removeEventListener("themechange", setTheme);
  }, []);
  const { place } = usePage();
  useLayoutEffect(
    () => draw(canvas.current, grid, tiles, moment, chosen),
    [moment, place.search, place.namespace, width, chosen, theme, isDark],
  );

  const objectAt = ({ offsetX: x, offsetY: y }) => {
    const column = Math.floor(x / grid.stepX);
    const tile = column < grid.columns && tiles[Math.floor(y / grid.stepY) * grid.columns + column];
    if (!tile) return null;
    const [across, down] = [x % grid.stepX, y % grid.stepY].map((at) => Math.floor((at - PADDING) / grid.cell));
    const isInside = across >= 0 && across < grid.side && down >= 0;
    return (isInside && marksOf(tile, grid, moment)[down * grid.side + across]) || tile.node;
  };
  const move = (event) => {
    const by = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -grid.columns, ArrowDown: grid.columns }[event.key];
    if (!by) return;
    event.preventDefault();
    const at = tiles.findIndex((tile) => tile.node === chosen);
    const tile = tiles[at < 0 ? 0 : at + by];
    if (tile) go({ object: tile.node.key });
  };
  const look = pointed && moment.look(pointed);
  return (
    <canvas
      ref={canvas}
      class="map"
      style={{ height: `${grid.height}px` }}
      tabIndex={0}
      role="application"
      aria-label={`Map of ${count(tiles.length, "node")}. The arrow keys open one after the other.`}
      title={look ? `${pointed.kind} ${pointed.name}, ${status(look)}` : ""}
      onPointerMove={(event) => setPointed(objectAt(event))}
      onClick={(event) => objectAt(event) && go({ object: objectAt(event).key })}
      onKeyDown={move}
    />
  );
}

/** Tiles are sized by the whole run's pods a node, not by this moment's, so the map keeps still while time moves. */
function gridOf(tiles, width, story) {
  const room = Math.max(4, story.about.most_pods);
  const side = Math.min(Math.ceil(Math.sqrt(room)), MAX_SIDE);
  const rows = Math.min(Math.ceil(room / side), MAX_SIDE);
  const cell = tiles.length * room > 3000 ? 5 : 10;
  const [stepX, stepY] = [side, rows].map((marks) => marks * cell - 1 + 2 * PADDING + GAP);
  const columns = Math.max(1, Math.floor((width + GAP) / stepX));
  return { side, rows, cell, stepX, stepY, columns, width, height: Math.ceil(tiles.length / columns) * stepY };
}

function marksOf({ pods }, { side, rows }, moment) {
  if (pods.length <= side * rows) return pods;
  return unwellFirst(pods, (pod) => moment.look(pod).tone).slice(0, side * rows);
}

function draw(canvas, grid, tiles, moment, chosen) {
  const scale = Math.min(Math.ceil(devicePixelRatio), 2);
  [canvas.width, canvas.height] = [grid.width * scale, grid.height * scale];
  const pen = canvas.getContext("2d");
  pen.scale(scale, scale);
  const style = getComputedStyle(canvas);
  const [tileFill, accent, ...tones] = ["sunken", "accent", "mark", "busy", "bad", "faint"].map((name) =>
    style.getPropertyValue(`--${name}`),
  );
  const colours = { ok: tones[0], busy: tones[1], bad: tones[2], idle: tones[3] };
  const [wide, high, mark] = [grid.stepX - GAP, grid.stepY - GAP, grid.cell - 1];
  const corner = (at) => [(at % grid.columns) * grid.stepX, Math.floor(at / grid.columns) * grid.stepY];
  const outline = (colour, x, y, w, h) => {
    pen.strokeStyle = colour;
    pen.strokeRect(x + 0.5, y + 0.5, w - 1, h - 1);
  };

  pen.fillStyle = tileFill;
  tiles.forEach((_, at) => pen.fillRect(...corner(at), wide, high));
  pen.fillStyle = colours.ok;
  tiles.forEach((tile, at) => {
    const [left, top] = corner(at);
    marksOf(tile, grid, moment).forEach((pod, slot) => {
      const x = left + PADDING + (slot % grid.side) * grid.cell;
      const y = top + PADDING + Math.floor(slot / grid.side) * grid.cell;
      const { tone } = moment.look(pod);
      if (tone === "ok") pen.fillRect(x, y, mark, mark);
      else if (tone === "busy") outline(colours.busy, x, y, mark, mark);
      else if (tone === "bad") cross(pen, colours.bad, x, y, mark, mark);
      else outline(colours.idle, x, y + mark / 2 - 1, mark, 2);
      if (pod === chosen) outline(accent, x - 2, y - 2, mark + 4, mark + 4);
    });
    const { tone } = moment.look(tile.node);
    if (tone !== "ok") outline(colours[tone], left, top, wide, high);
    if (tone === "bad") cross(pen, colours.bad, left, top, wide, high);
    if (tile.node === chosen)
      for (const out of [0, 1]) outline(accent, left - out, top - out, wide + 2 * out, high + 2 * out);
  });
}

function cross(pen, colour, x, y, wide, high) {
  pen.strokeStyle = colour;
  pen.lineWidth = 1.5;
  pen.stroke(new Path2D(`M${x} ${y}l${wide} ${high}M${x + wide} ${y}l${-wide} ${high}`));
  pen.lineWidth = 1;
}
