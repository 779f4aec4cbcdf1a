// Draws shapes directly into an image's pixels. For 10,000 marks, that is several times faster than `fillRect`.

export class Pixels {
  constructor(width, height) {
    this.image = new ImageData(width, height);
    this.width = width;
    this.data = new Uint32Array(this.image.data.buffer);
  }

  fill(colour, x, y, wide, high) {
    for (let row = y; row < y + high; row++) {
      const start = row * this.width + x;
      for (let at = start; at < start + wide; at++) this.data[at] = colour;
    }
  }

  outline(colour, x, y, wide, high) {
    this.fill(colour, x, y, wide, 1);
    this.fill(colour, x, y + high - 1, wide, 1);
    this.fill(colour, x, y, 1, high);
    this.fill(colour, x + wide - 1, y, 1, high);
  }

  cross(colour, x, y, wide, high) {
    for (let step = 0; step < wide - 1; step++) {
      const down = Math.round((step * (high - 2)) / (wide - 2));
      this.fill(colour, x + step, y + down, 2, 2);
      this.fill(colour, x + wide - 2 - step, y + down, 2, 2);
    }
  }
}

/** Converts a colour such as `#1f58c7` to a pixel value. */
export function pixelOf(hex) {
  const bytes = [1, 3, 5].map((at) => parseInt(hex.slice(at, at + 2), 16));
  return new Uint32Array(Uint8Array.of(...bytes, 255).buffer)[0];
}
