"""Writes the files of ImageDecoderTest that the JDK cannot write. Needs Pillow.

Each shows four quadrants when upright: red and green above, blue and white below.
"""

from pathlib import Path

from PIL import Image

FOLDER = Path(__file__).parent
ORIENTATION = 0x0112
# How a camera stores an upright scene under each EXIF orientation.
STORED_AS = {
    2: Image.Transpose.FLIP_LEFT_RIGHT,
    3: Image.Transpose.ROTATE_180,
    4: Image.Transpose.FLIP_TOP_BOTTOM,
    5: Image.Transpose.TRANSPOSE,
    6: Image.Transpose.ROTATE_90,
    7: Image.Transpose.TRANSVERSE,
    8: Image.Transpose.ROTATE_270,
}

transparent = Image.new("RGBA", (64, 32), (0, 0, 0, 0))
transparent.paste("red", (0, 0, 32, 16))
transparent.paste("lime", (32, 0, 64, 16))
transparent.paste("blue", (0, 16, 32, 32))
opaque = Image.alpha_composite(
    Image.new("RGBA", (64, 32), "white"), transparent
).convert("RGB")
black = Image.new("RGB", (64, 32))

for orientation, transposition in STORED_AS.items():
    exif = Image.Exif()
    exif[ORIENTATION] = orientation
    exif.endian = "<" if orientation % 2 else ">"
    for suffix in ["jpg", "png", "webp"] if orientation == 6 else ["jpg"]:
        path = FOLDER / f"orientation-{orientation}.{suffix}"
        opaque.transpose(transposition).save(path, exif=exif, optimize=True)
opaque.convert("CMYK").save(FOLDER / "cmyk.jpg")
opaque.save(FOLDER / "progressive.jpg", progressive=True)
opaque.save(FOLDER / "lossy.webp")
opaque.save(FOLDER / "lossless.webp", lossless=True)
opaque.resize((1920, 960), Image.Resampling.NEAREST).save(
    FOLDER / "flat.webp", lossless=True
)
transparent.save(FOLDER / "transparent-lossy.webp")
transparent.save(FOLDER / "transparent-lossless.webp", lossless=True)
transparent.save(FOLDER / "transparent.gif")
transparent.quantize().save(FOLDER / "transparent-palette.png")
for suffix in ["gif", "webp"]:
    opaque.save(FOLDER / f"animated.{suffix}", save_all=True, append_images=[black])
