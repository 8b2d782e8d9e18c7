"""Ordinary types as people write them with Pydantic; prints one JSON schema a line."""
import datetime as dt
import json
from decimal import Decimal
from enum import Enum, IntEnum
from ipaddress import IPv4Address, IPv6Address
from pathlib import Path
from typing import Annotated, Any, Dict, List, Literal, NamedTuple, Optional, Tuple, Union
from uuid import UUID

from typing_extensions import TypedDict
from pydantic import (AnyUrl, BaseModel, ConfigDict, Field, FutureDate, HttpUrl, NonNegativeInt,
                      PastDate, PositiveFloat, PositiveInt, SecretStr, StringConstraints, TypeAdapter, conint, constr)


class Mood(str, Enum):
    GOOD = "good"
    BAD = "bad"


class Level(IntEnum):
    LOW = 1
    HIGH = 2


class Point(NamedTuple):
    x: float
    y: float


class Film(TypedDict):
    title: str
    year: int


class Address(BaseModel):
    street: str
    city: str = Field(min_length=1, description="Where it is")
    postcode: str = Field(pattern=r"^\d{5}$")


class Person(BaseModel):
    """Somebody."""
    name: str = Field(min_length=1, max_length=80)
    age: int = Field(ge=0, le=150)
    address: Optional[Address] = None


class Node(BaseModel):
    value: int
    children: List["Node"] = []


class Linked(BaseModel):
    value: str
    next: Optional["Linked"] = None


class Cat(BaseModel):
    kind: Literal["cat"]
    lives: int = 9


class Dog(BaseModel):
    kind: Literal["dog"]
    tricks: List[str] = []


class Strict(BaseModel):
    model_config = ConfigDict(extra="forbid")
    steps: List[str]
    answer: str


class Loose(BaseModel):
    model_config = ConfigDict(extra="allow")
    name: str


def of(**fields: Any) -> type:
    from pydantic import create_model
    return create_model("Made", **{k: v if isinstance(v, tuple) else (v, ...) for k, v in fields.items()})


TYPES = [
    Address, Person, Node, Linked, Strict, Loose, Film, Point, List[Person], Union[Cat, Dog],
    of(mood=Mood, level=Level),
    of(pet=Annotated[Union[Cat, Dog], Field(discriminator="kind")]),
    of(date=dt.date, time=dt.time, moment=dt.datetime, lasts=dt.timedelta),
    of(born=PastDate, due=FutureDate),
    of(id=UUID, link=HttpUrl, any=AnyUrl),
    of(four=IPv4Address, six=IPv6Address),
    of(price=Decimal),
    of(price=Annotated[Decimal, Field(max_digits=6, decimal_places=2, ge=0)]),
    of(count=PositiveInt, rest=NonNegativeInt, weight=PositiveFloat),
    of(share=Annotated[float, Field(gt=0, lt=1)]),
    of(port=conint(ge=1, le=65535), code=constr(pattern=r"^[A-Z]{3}-[0-9]{4}$")),
    of(name=Annotated[str, StringConstraints(strip_whitespace=True, min_length=2, max_length=300)]),
    of(user=Annotated[str, StringConstraints(pattern=r"^[a-z0-9_-]+$", min_length=3, max_length=16)]),
    of(path=Path, secret=SecretStr, raw=bytes),
    of(tags=Annotated[List[str], Field(min_length=1, max_length=5)]),
    of(scores=Dict[str, float]),
    of(counts=Dict[Mood, int]),
    of(groups=Dict[str, List[Person]]),
    of(pair=Tuple[int, str], triple=Tuple[float, float, float], many=Tuple[int, ...]),
    of(place=Point, film=Film),
    of(value=Union[int, str, None], flag=bool),
    of(anything=Any, some=dict, list=list),
    of(kind=Literal["a", "b", 3], only=Literal["x"]),
    of(note=(Optional[str], None), size=(int, 5), ratio=(float, 0.5)),
    of(year=Annotated[int, Field(ge=1900, le=2100)], month=Annotated[int, Field(ge=1, le=12)]),
    of(latitude=Annotated[float, Field(ge=-90, le=90)], longitude=Annotated[float, Field(ge=-180, le=180)]),
    of(summary=Annotated[str, Field(max_length=2000)], title=Annotated[str, Field(max_length=120)]),
    of(rows=List[List[int]]),
    of(people=List[Person], leader=Person),
    of(result=Union[Person, Address, str]),
    of(pages=Annotated[List[Address], Field(max_length=3)]),
    of(entities=List[TypedDict("Entity", {"text": str, "label": Literal["PER", "LOC", "ORG"]})]),
    of(),
]


for one in TYPES:
    print(json.dumps(TypeAdapter(one).json_schema(), ensure_ascii=False))
